# bash completion of redlock-run(1). The package bash-completion finds it by itself and completes the
# arguments of COMMAND, too; without that package, source this file.
# shellcheck shell=bash

# All options, and what their values are: FILE, DIR, SIGNAL, URL, one of a few words, ANY, or
# nothing for a flag. tests/e2e/completion_test.cpp compares it with --help.
declare -gA _redlock_run_options=(
  [-h]='' [--help]='' [-V]='' [--version]=''
  [-r]=URL [--redis]=URL [--config]=FILE
  [--user]=ANY [--password-file]=FILE [--password-command]=ANY
  [--sentinel-user]=ANY [--sentinel-password-file]=FILE
  [--cacert]=FILE [--cacertdir]=DIR [--cert]=FILE [--key]=FILE [--sni]=ANY [--insecure]=''
  [--wait-replicas]=ANY [--prefix]=ANY [--ttl]=ANY [--node-timeout]=ANY [--min-uptime]=ANY [--slots]=ANY
  [-n]='' [--nonblock]='' [-w]=ANY [--wait]=ANY [-E]=ANY [--conflict-exit-code]=ANY
  [--on-error]='fail skip run' [--on-lost]='stop retake warn'
  [--connect-timeout]=ANY [--min-hold]=ANY [--once-per]=ANY [--max-run]=ANY
  [--signal]=SIGNAL [-k]=ANY [--kill-after]=ANY [--kill-margin]=ANY
  [--leftover]='wait kill release' [--pgrp]='auto share own' [--notify]='self child off'
  [--cgroup]='off auto DIR'
  [--result-file]=FILE [--metrics-file]=FILE [--json]=''
  [-q]='' [--quiet]='' [-v]='' [--verbose]=''
  [-x]='' [-e]='' [--exclusive]='' [-o]='' [--close]=''
  [--status]='' [--list]='' [--history]='' [--within]=ANY [--break]='' [--yes]='' [--check]=''
)

# The functions below share the variables of _redlock_run. What they offer is `before` and a word that goes on
# as `value` does; readline leaves `kept` as it is and replaces the rest.

# Sets `plain` to what the shell makes of a word, `quote` to the quote that is still open at its end, and
# `outside` to what stands before that quote. Nothing is expanded: what is on the command line has not been
# entered yet.
_redlock_run_unquote() {
  local rest=$1 char
  plain='' quote='' outside=''
  while [[ -n $rest ]]; do
    char=${rest:0:1} rest=${rest:1}
    if [[ $char == \\ && $quote != \' && ($quote == '' || $rest == [\"\\\$\`]*) ]]; then
      plain+=${rest:0:1} rest=${rest:1}
    elif [[ $char == "$quote" ]]; then
      quote=''
    elif [[ $quote == '' && $char == [\'\"] ]]; then
      quote=$char outside=$plain
    else
      plain+=$char
    fi
  done
  # shellcheck disable=SC2088  # as it was typed
  [[ $1 != '~/'* ]] || plain=$HOME${plain:1}
}

# Sets `quoted` to what the shell reads as this text behind `quote`, if one is open.
_redlock_run_quote() {
  local rest=$1 char
  quoted=''
  if [[ -z $quote ]]; then
    [[ -z $rest ]] || printf -v quoted %q "$rest"
    return
  fi
  while [[ -n $rest ]]; do
    char=${rest:0:1} rest=${rest:1}
    # In double quotes, too, a ! brings back an old command.
    if [[ $char == "$quote" || $quote$char == '"!' ]]; then
      char=$quote\\$char$quote
    elif [[ $quote == \" && $char == [\\\$\`] ]]; then
      char=\\$char
    fi
    quoted+=$char
  done
  # readline adds the quotes around it, but not beside others.
  [[ $quoted != "$quote"* ]] || quoted=$quote$quoted
  [[ $quoted != *"$quote" ]] || quoted+=$quote
}

# Offers those of these words that go on as `value` does. They come from servers, too: whatever they say,
# the shell must read them as text.
_redlock_run_offer() {
  local word quoted
  for word; do
    [[ $word == "$value"* && $before$word == "$kept"* ]] || continue
    word=$before$word
    _redlock_run_quote "${word#"$kept"}"
    COMPREPLY+=("$quoted")
  done
}

# Offers the locks that there are, or with --history the jobs, if the servers tell within a second.
_redlock_run_locks() {
  local json names
  json=$(timeout 1 "$program" "${servers[@]}" "$names_by" --json 2> /dev/null < /dev/null) || return 0
  # Names that cannot be shown as they are, and stand there in other ways, are left out.
  mapfile -t names < <(LC_ALL=C grep -aoE '"name" *: *"([^"\\]|\\["\\/])*"' <<< "$json" |
    LC_ALL=C grep -avE '\\\\x[0-9a-f]{2}' |
    LC_ALL=C sed -E 's/^"name" *: *"//; s/"$//; s/\\(.)/\1/g')
  _redlock_run_offer "${names[@]}"
}

# Offers values of this kind.
_redlock_run_values() {
  local prefix=''
  case $1 in
    FILE) compopt -o default ;;
    LOCK) _redlock_run_locks ;;
    SIGNAL)
      [[ $value != S* ]] || prefix=SIG
      _redlock_run_offer "$prefix"{ABRT,ALRM,HUP,INT,KILL,QUIT,TERM,USR1,USR2}
      ;;
    URL)
      compopt -o nospace
      _redlock_run_offer {redis,rediss}{,+sentinel,+cluster}:// unix:///
      ;;
    ANY | '') ;;
    *)
      [[ $1 != *DIR ]] || compopt -o dirnames
      # shellcheck disable=SC2086  # a list of words
      _redlock_run_offer ${1%DIR}
      ;;
  esac
}

# Reads the option that begins at words[at], and moves `at` to its last word. Sets `kind` to that of the value
# that is still to come when the line ends before it.
_redlock_run_option() {
  local word=${words[at]} option value letter
  kind=''
  if [[ $word == --* ]]; then
    option=${word%%=*}
    [[ $word != *=* ]] || value=${word#*=}
  else
    for ((letter = 1; letter < ${#word}; ++letter)); do
      option=-${word:letter:1}
      [[ -z ${_redlock_run_options[$option]-} ]] || break
    done
    ((letter + 1 >= ${#word})) || value=${word:letter+1}
  fi
  if [[ -n ${_redlock_run_options[$option]-} && -z ${value+set} ]]; then
    if ((at + 1 >= ${#words[@]} - 1)); then
      kind=${_redlock_run_options[$option]}
      return
    fi
    value=${words[++at]}
  fi
  case $option in
    --insecure) servers+=("$option") ;;
    # Not --password-command: nothing is run that has not been entered.
    -r | --redis | --config | --user | --password-file | --sentinel-user | --sentinel-password-file | \
      --cacert | --cacertdir | --cert | --key | --sni | --prefix | --node-timeout | --connect-timeout)
      _redlock_run_unquote "$value"
      servers+=("$option" "$plain")
      ;;
    --history) looks=1 names_by=$option ;;
    --status | --list | --break | --check) looks=1 ;;
  esac
}

# Completes COMMAND, whose first word, or the `--` or `-c` before it, is words[$1].
_redlock_run_command() {
  local first=$1 last=$((${#words[@]} - 1))
  if ((first == last)) && [[ ${words[last]} == -* ]]; then
    _redlock_run_offer -- -c
    return
  fi
  [[ ${words[first]} != -c ]] || return
  ((first == last)) || [[ ${words[first]} != -- ]] || ((++first))
  if declare -F _comp_command_offset > /dev/null; then
    _comp_command_offset "${starts[first]}"
  elif declare -F _command_offset > /dev/null; then
    _command_offset "${starts[first]}"
  else
    compopt -o default
    ((first == last)) || return
    _redlock_run_unquote "${words[last]}"
    value=$plain
    mapfile -t words < <(compgen -c -- "$value")
    _redlock_run_offer "${words[@]}"
  fi
}

_redlock_run() {
  # readline ends words at `=` and `:`, too. `words` are the shell's, up to the cursor; starts[i] is where
  # words[i] begins in COMP_WORDS.
  local words=() starts=() line=${COMP_LINE:0:COMP_POINT} part='' at
  for ((at = 0; at <= COMP_CWORD; ++at)); do
    part=${COMP_WORDS[at]}
    if ((at == 0)) || [[ $line == [[:space:]]* ]]; then
      line=${line#"${line%%[![:space:]]*}"}
      words+=('')
      starts+=("$at")
    fi
    ((at < COMP_CWORD)) || part=$line
    words[-1]+=$part
    line=${line#"$part"}
  done
  local value=${words[-1]} before='' kept plain quote outside kind='' looks='' servers=() names_by=--list
  _redlock_run_unquote "$value"
  kept=$outside
  if [[ -z $quote ]]; then
    [[ $part == *[!=:@]* ]] || part=''
    _redlock_run_unquote "${value%"$part"}"
    kept=$plain
    # readline ends a word at an @ that stands for a host, and replaces it with the rest.
    [[ $COMP_WORDBREAKS != *@* ]] || kept=${kept%@}
  fi
  local program=redlock-run
  if [[ ${words[0]} == */* ]]; then
    _redlock_run_unquote "${words[0]}"
    program=$plain
  fi

  COMPREPLY=()
  for ((at = 1; at < ${#words[@]} - 1; ++at)); do
    if [[ ${words[at]} != -?* || ${words[at]} == -- ]]; then
      [[ ${words[at]} != -- ]] || ((++at))
      ((at < ${#words[@]} - 1)) || break
      [[ -n $looks ]] || _redlock_run_command $((at + 1))
      return
    fi
    _redlock_run_option
  done
  if [[ -z $kind && $value == --*=* ]]; then
    before=${value%%=*}=
    kind=${_redlock_run_options[${before%=}]-}
    value=${value#*=}
  elif [[ -z $kind && $value == -* && ${words[-2]} != -- ]]; then
    _redlock_run_offer "${!_redlock_run_options[@]}"
    return
  elif [[ -z $kind ]]; then
    kind=LOCK
  fi
  _redlock_run_unquote "$value"
  value=$plain
  _redlock_run_values "$kind"
}

complete -F _redlock_run redlock-run
