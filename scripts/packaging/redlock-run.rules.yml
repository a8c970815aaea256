# Prometheus alerts for the files that --metrics-file writes for node_exporter. The first five alerts need only
# the export of --history, which a single host can run: see redlock-run-recipes(7).
#
# If the scrape target has its own label `name`, `server` or `glob`, Prometheus adds the prefix `exported_` to
# ours. Each label_replace() undoes that, and has no effect on other targets.
groups:
  - name: redlock-run
    rules:
      - record: redlock:due_timestamp_seconds
        expr: label_replace(redlock_history_due_timestamp_seconds, "name", "$1", "exported_name", "(.+)")
      # Jobs with --schedule, with a tolerance of 15 minutes. The due time is compared with the time of its export,
      # because the job may have run since. If several files list a job, the latest export decides. The due time
      # already allows for pauses.
      - alert: JobOverdue
        expr: >-
          max by (name) (
            redlock_history_export_timestamp_seconds
              - ignoring (name, exported_name) group_right () redlock:due_timestamp_seconds > 15 * 60
            and topk by (name) (1,
              redlock_history_export_timestamp_seconds
                + ignoring (name, exported_name) group_right () 0 * redlock:due_timestamp_seconds
            )
          )
        annotations:
          summary: "{{ $labels.name }} is overdue by {{ $value | humanizeDuration }}"

      # A success is remembered for a day after its series has disappeared, so a failed scrape or a reboot of the
      # exporting host raises no alert.
      - record: redlock:last_success_timestamp_seconds
        expr: >-
          max by (name) (label_replace(
            last_over_time({__name__=~"redlock_(run|history)_last_success_timestamp_seconds"}[1d]),
            "name", "$1", "exported_name", "(.+)"
          ))
      # Fires for each job that your own rules give a redlock_job_max_age_seconds, unless it has a success within
      # that limit. It therefore also fires for a name that is not exported. `for` awaits the next export and scrape.
      - alert: JobWithoutSuccess
        expr: >-
          min by (name) (redlock_job_max_age_seconds)
          unless time() - redlock:last_success_timestamp_seconds <= min by (name) (redlock_job_max_age_seconds)
        for: 5m
        annotations:
          summary: "{{ $labels.name }} has no known success in the last {{ $value | humanizeDuration }}"

      - record: redlock:current_start_timestamp_seconds
        expr: label_replace(redlock_history_current_start_timestamp_seconds, "name", "$1", "exported_name", "(.+)")
      # Fires for each job that your own rules give a redlock_job_max_duration_seconds, while a run exceeds that limit.
      # As for JobOverdue, the start is compared with the time of its export, and the latest export decides.
      - alert: JobRunningTooLong
        expr: >-
          max by (name) (
            redlock_history_export_timestamp_seconds
              - ignoring (name, exported_name) group_right () (redlock:current_start_timestamp_seconds > 0)
            and topk by (name) (1,
              redlock_history_export_timestamp_seconds
                + ignoring (name, exported_name) group_right () 0 * redlock:current_start_timestamp_seconds
            )
          ) > min by (name) (redlock_job_max_duration_seconds)
        annotations:
          summary: "{{ $labels.name }} has been running for {{ $value | humanizeDuration }}"

      # The latest export of any host counts, so one of two hosts can be down or replaced. Hosts that differ in a
      # further label, such as `env`, count separately, because they may export different jobs. last_over_time()
      # keeps the series for a day after the exporting host has gone down, but not if only its glob has changed.
      # Half of the 10 minutes are in `for`, because the time is 0 if only the first export has failed.
      - alert: HistoryExportStale
        expr: >-
          time() - max without (instance, name, server) (
            redlock_history_export_timestamp_seconds
            or last_over_time(redlock_history_export_timestamp_seconds[1d])
              unless ignoring (glob, exported_glob) redlock_history_export_timestamp_seconds
          ) > 5 * 60
        for: 5m
        annotations:
          summary: "the job history has not been exported for 10 minutes; check redlock-run --history"

      # last_over_time() bridges a failed scrape, which would restart the `for` of the alert.
      - record: redlock:server_up
        expr: label_replace(last_over_time(redlock_history_server_up[5m]), "server", "$1", "exported_server", "(.+)")
      # The complete exports of the last 5 minutes decide, so an abandoned file or an isolated host has no effect.
      # If there is none, as when a majority of the servers is down, all files decide.
      - alert: LockServerDown
        expr: >-
          (
            min by (server) (
              redlock:server_up
              and ignoring (server, exported_server) time() - redlock_history_export_timestamp_seconds < 5 * 60
            )
            or min by (server) (redlock:server_up)
          ) == 0
        for: 10m
        annotations:
          summary: "{{ $labels.server }} has been unavailable for 10 minutes; run redlock-run --check"

      # increase() ignores the first sample of a series, so series that appeared in the last hour count in full.
      - alert: LockLost
        expr: >-
          sum by (name) (label_replace(
            increase(redlock_run_runs_total{outcome=~"lost|survivors"}[1h]) > 0
            or redlock_run_runs_total{outcome=~"lost|survivors"}
              unless last_over_time(redlock_run_runs_total{outcome=~"lost|survivors"}[1w] offset 1h),
            "name", "$1", "exported_name", "(.+)"
          )) > 0
        annotations:
          summary: "{{ $labels.name }} lost its lock while it ran"

      # `unavailable` is ignored if a run of the job on the same host had another outcome in the last hour. A restart
      # of Redis would otherwise raise an alert for every job that runs each minute.
      - alert: LockServersAway
        expr: >-
          sum by (name) (label_replace(
            (
              increase(redlock_run_runs_total{outcome=~"unavailable|denied"}[1h]) > 0
              or redlock_run_runs_total{outcome=~"unavailable|denied"}
                unless last_over_time(redlock_run_runs_total{outcome=~"unavailable|denied"}[1w] offset 1h)
            ) unless (
              redlock_run_runs_total{outcome="unavailable"}
              and ignoring (outcome) increase(redlock_run_runs_total{outcome!="unavailable"}[1h]) > 0
            ),
            "name", "$1", "exported_name", "(.+)"
          )) > 0
        annotations:
          summary: "{{ $labels.name }} could not acquire its lock: servers unavailable or access denied"
