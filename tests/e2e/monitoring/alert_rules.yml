# Cases for `promtool test rules`, which history_metrics_test.cpp runs. The clock starts at 0.
rule_files: [../../../scripts/packaging/redlock-run.rules.yml]
evaluation_interval: 5m
tests:
  - name: a job is overdue after 15 minutes, until it succeeds; a pause counts only through the due time
    interval: 5m
    input_series:
      - {series: 'redlock_history_export_timestamp_seconds', values: '0+300x12'}
      - {series: 'redlock_history_due_timestamp_seconds{name="missed"}', values: '600x8 9000x3'}
      - {series: 'redlock_history_paused{name="missed"}', values: '0x3 1x8'}
      - {series: 'redlock_history_due_timestamp_seconds{name="healthy"}', values: '300+300x12'}
      - {series: 'redlock_history_paused{name="healthy"}', values: '0x12'}
      - {series: 'redlock_history_due_timestamp_seconds{name="frozen"}', values: '9000x12'}
      - {series: 'redlock_history_paused{name="frozen"}', values: '1x12'}
    alert_rule_test:
      - {eval_time: 25m, alertname: JobOverdue}
      - eval_time: 30m
        alertname: JobOverdue
        exp_alerts:
          - exp_labels: {name: missed}
            exp_annotations: {summary: "missed is overdue by 20m 0s"}
      - {eval_time: 45m, alertname: JobOverdue}

  - name: a stale export neither raises nor clears JobOverdue
    interval: 5m
    input_series:
      - {series: 'redlock_history_export_timestamp_seconds', values: '0+300x4 1200x20'}
      - {series: 'redlock_history_due_timestamp_seconds{name="missed"}', values: '0x25'}
      - {series: 'redlock_history_due_timestamp_seconds{name="healthy"}', values: '300+300x4 1500x20'}
    promql_expr_test:
      - expr: ALERTS
        eval_time: 2h
        exp_samples:
          - {value: 1, labels: 'ALERTS{alertstate="firing",alertname="JobOverdue",name="missed"}'}
          - {value: 1, labels: 'ALERTS{alertstate="firing",alertname="HistoryExportStale"}'}

  - name: of several hosts and files, the latest export of each job decides, with one alert
    interval: 5m
    input_series:
      - {series: 'redlock_history_export_timestamp_seconds{instance="a"}', values: '0+300x24'}
      - {series: 'redlock_history_due_timestamp_seconds{instance="a",name="missed"}', values: '0x24'}
      - {series: 'redlock_history_due_timestamp_seconds{instance="a",name="recovered"}', values: '0x12 9000x11'}
      - {series: 'redlock_history_export_timestamp_seconds{instance="b",glob="m*"}', values: '0+300x24'}
      - {series: 'redlock_history_due_timestamp_seconds{instance="b",glob="m*",name="missed"}', values: '0x24'}
      # This file is no longer updated after 30 minutes.
      - {series: 'redlock_history_export_timestamp_seconds{instance="b",glob="r*"}', values: '0+300x5 1800x18'}
      - {series: 'redlock_history_due_timestamp_seconds{instance="b",glob="r*",name="recovered"}', values: '0x24'}
      - {series: 'redlock_history_due_timestamp_seconds{instance="b",glob="r*",name="rest"}', values: '2000x24'}
    promql_expr_test:
      - expr: ALERTS
        eval_time: 2h
        exp_samples:
          - {value: 1, labels: 'ALERTS{alertstate="firing",alertname="JobOverdue",name="missed"}'}
          - {value: 1, labels: 'ALERTS{alertstate="firing",alertname="HistoryExportStale",glob="r*"}'}

  - name: JobWithoutSuccess applies only to the selected jobs, each with its own limit and the latest success of any host
    interval: 5m
    input_series:
      # Each job has succeeded 25 hours before the start.
      - {series: 'redlock_history_last_success_timestamp_seconds{name="deploy"}', values: '-90000x24'}
      - {series: 'redlock_run_last_success_timestamp_seconds{name="deploy"}', values: '-90000x24'}
      - {series: 'redlock_job_max_age_seconds{name="monthly"}', values: '2764800x24'}
      - {series: 'redlock_history_last_success_timestamp_seconds{name="monthly"}', values: '-90000x24'}
      - {series: 'redlock_job_max_age_seconds{name="late"}', values: '93600x24'}
      - {series: 'redlock_history_last_success_timestamp_seconds{name="late"}', values: '-90000x24'}
      - {series: 'redlock_job_max_age_seconds{name="done"}', values: '93600x24'}
      - {series: 'redlock_run_last_success_timestamp_seconds{name="done"}', values: '-90000x24'}
      - {series: 'redlock_history_last_success_timestamp_seconds{name="done"}', values: '-90000x5 1800x18'}
    alert_rule_test:
      - {eval_time: 1h, alertname: JobWithoutSuccess}
      - eval_time: 2h
        alertname: JobWithoutSuccess
        exp_alerts:
          - exp_labels: {name: late}
            exp_annotations: {summary: "late has no known success in the last 1d 2h 0m 0s"}

  - name: JobWithoutSuccess fires for a name that is not exported, but not for a late first scrape or a gap
    interval: 5m
    input_series:
      - {series: 'redlock_job_max_age_seconds{name="typo"}', values: '2764800x300'}
      - {series: 'redlock_job_max_age_seconds{name="gap"}', values: '2764800x300'}
      - {series: 'redlock_history_last_success_timestamp_seconds{name="gap"}', values: '_ 1x3 stale _x12 1x282'}
      - {series: 'redlock_job_max_age_seconds{name="lost"}', values: '2764800x300'}
      - {series: 'redlock_history_last_success_timestamp_seconds{name="lost"}', values: '1x3 stale'}
    promql_expr_test:
      - expr: count by (name) (last_over_time(ALERTS{alertstate="firing"}[1d]))
        eval_time: 24h
        exp_samples:
          - {value: 1, labels: '{name="typo"}'}
      - expr: count by (name) (ALERTS{alertstate="firing"})
        eval_time: 25h
        exp_samples:
          - {value: 1, labels: '{name="typo"}'}
          - {value: 1, labels: '{name="lost"}'}

  - name: JobRunningTooLong applies only to the selected jobs, from the limit until the run ends
    interval: 5m
    input_series:
      - {series: 'redlock_history_export_timestamp_seconds', values: '0+300x24'}
      - {series: 'redlock_job_max_duration_seconds{name="hung"}', values: '1800x24'}
      - {series: 'redlock_history_current_start_timestamp_seconds{name="hung"}', values: '0 300x11 0x11'}
      - {series: 'redlock_job_max_duration_seconds{name="patient"}', values: '7200x24'}
      - {series: 'redlock_history_current_start_timestamp_seconds{name="patient"}', values: '0 300x23'}
      - {series: 'redlock_history_current_start_timestamp_seconds{name="unselected"}', values: '0 300x23'}
      - {series: 'redlock_job_max_duration_seconds{name="idle"}', values: '1800x24'}
      - {series: 'redlock_history_current_start_timestamp_seconds{name="idle"}', values: '0x24'}
      # Each export finds another run.
      - {series: 'redlock_job_max_duration_seconds{name="frequent"}', values: '120x24'}
      - {series: 'redlock_history_current_start_timestamp_seconds{name="frequent"}', values: '0 240+300x23'}
    alert_rule_test:
      - {eval_time: 35m, alertname: JobRunningTooLong}
      - eval_time: 40m
        alertname: JobRunningTooLong
        exp_alerts:
          - exp_labels: {name: hung}
            exp_annotations: {summary: "hung has been running for 35m 0s"}
      - {eval_time: 65m, alertname: JobRunningTooLong}

  - name: for JobRunningTooLong, the latest export that has the start decides, with one alert
    interval: 5m
    input_series:
      - {series: 'redlock_job_max_duration_seconds{name="hung"}', values: '600x24'}
      - {series: 'redlock_job_max_duration_seconds{name="ended"}', values: '600x24'}
      - {series: 'redlock_job_max_duration_seconds{name="unknown"}', values: '600x24'}
      - {series: 'redlock_history_export_timestamp_seconds{instance="a",name="a"}', values: '0+300x24'}
      - series: 'redlock_history_current_start_timestamp_seconds{instance="a",name="a",exported_name="hung"}'
        values: '1x24'
      - series: 'redlock_history_current_start_timestamp_seconds{instance="a",name="a",exported_name="ended"}'
        values: '1x12 0x11'
      # This file is no longer updated after 30 minutes.
      - {series: 'redlock_history_export_timestamp_seconds{instance="b"}', values: '0+300x5 1800x18'}
      - {series: 'redlock_history_current_start_timestamp_seconds{instance="b",name="hung"}', values: '1x24'}
      - {series: 'redlock_history_current_start_timestamp_seconds{instance="b",name="ended"}', values: '1x24'}
      - {series: 'redlock_history_current_start_timestamp_seconds{instance="b",name="unknown"}', values: '0x5 1790x18'}
      # This host has a version without the metric.
      - {series: 'redlock_history_export_timestamp_seconds{instance="old"}', values: '1+300x24'}
      - {series: 'redlock_history_paused{instance="old",name="hung"}', values: '0x24'}
    promql_expr_test:
      - expr: ALERTS
        eval_time: 2h
        exp_samples:
          - {value: 1, labels: 'ALERTS{alertstate="firing",alertname="JobRunningTooLong",name="hung"}'}

  - name: HistoryExportStale fires once, for a day after the last host with the same labels has gone down
    interval: 1m
    input_series:
      - {series: 'redlock_history_export_timestamp_seconds{instance="a",env="prod"}', values: '0+60x10 stale'}
      - {series: 'redlock_history_export_timestamp_seconds{instance="b",env="prod"}', values: '0+60x40 stale'}
      # The first exports of this host fail.
      - {series: 'redlock_history_export_timestamp_seconds{instance="c",env="test"}', values: '_x20 0x2 1380+60x1500'}
    promql_expr_test:
      - {expr: 'last_over_time(ALERTS{alertstate="firing"}[1h])', eval_time: 50m}
      - expr: ALERTS
        eval_time: 55m
        exp_samples:
          - {value: 1, labels: 'ALERTS{alertstate="firing",alertname="HistoryExportStale",env="prod"}'}
      - expr: ALERTS
        eval_time: 24h
        exp_samples:
          - {value: 1, labels: 'ALERTS{alertstate="firing",alertname="HistoryExportStale",env="prod"}'}

  - name: a changed glob is not a stale export
    interval: 5m
    input_series:
      - {series: 'redlock_history_export_timestamp_seconds{instance="a"}', values: '0+300x2 stale'}
      - {series: 'redlock_history_export_timestamp_seconds{instance="a",glob="db*"}', values: '_x3 900+300x9'}
    alert_rule_test:
      - {eval_time: 1h, alertname: HistoryExportStale}

  - name: LockLost fires for a host's first lost lease, but not for an old count after a gap
    interval: 1m
    input_series:
      - {series: 'redlock_run_runs_total{name="new",outcome="lost"}', values: '_x120 1x60'}
      - {series: 'redlock_run_runs_total{name="grown",outcome="lost"}', values: '4x120 5x60'}
      - {series: 'redlock_run_runs_total{name="old",outcome="lost"}', values: '7x60 _x60 7x60'}
    alert_rule_test:
      - eval_time: 130m
        alertname: LockLost
        exp_alerts:
          - exp_labels: {name: new}
            exp_annotations: {summary: "new lost its lock while it ran"}
          - exp_labels: {name: grown}
            exp_annotations: {summary: "grown lost its lock while it ran"}

  - name: LockServersAway ignores a short outage between other runs, but not a long one, a rare job or a denial
    interval: 1m
    input_series:
      - {series: 'redlock_run_runs_total{name="restart",outcome="success"}', values: '0+1x100 100 101+1x20'}
      - {series: 'redlock_run_runs_total{name="restart",outcome="unavailable"}', values: '0x100 1x21'}
      - {series: 'redlock_run_runs_total{name="outage",outcome="success"}', values: '0+1x50 50x70'}
      - {series: 'redlock_run_runs_total{name="outage",outcome="unavailable"}', values: '0x50 1+1x70'}
      - {series: 'redlock_run_runs_total{name="daily",outcome="success"}', values: '9x120'}
      - {series: 'redlock_run_runs_total{name="daily",outcome="unavailable"}', values: '0x100 1x21'}
      - {series: 'redlock_run_runs_total{name="denied",outcome="success"}', values: '0+1x120'}
      - {series: 'redlock_run_runs_total{name="denied",outcome="denied"}', values: '0x100 1x21'}
    promql_expr_test:
      - expr: ALERTS
        eval_time: 2h
        exp_samples:
          - {value: 1, labels: 'ALERTS{alertstate="firing",alertname="LockServersAway",name="outage"}'}
          - {value: 1, labels: 'ALERTS{alertstate="firing",alertname="LockServersAway",name="daily"}'}
          - {value: 1, labels: 'ALERTS{alertstate="firing",alertname="LockServersAway",name="denied"}'}

  - name: LockServerDown fires once per server after 10 minutes, in spite of a failed scrape, and not for a restart
    interval: 1m
    input_series:
      - {series: 'redlock_history_export_timestamp_seconds{instance="a"}', values: '0+60x30'}
      - {series: 'redlock_history_server_up{instance="a",server="dead"}', values: '1x4 0x25'}
      - {series: 'redlock_history_server_up{instance="a",server="restarted"}', values: '1x4 0x5 1x19'}
      - {series: 'redlock_history_export_timestamp_seconds{instance="b",glob="db*"}', values: '0+60x9 stale 660+60x19'}
      - {series: 'redlock_history_server_up{instance="b",glob="db*",server="dead"}', values: '1x4 0x4 stale 0x19'}
      - {series: 'redlock_history_server_up{instance="b",glob="db*",server="only-b"}', values: '1x4 0x4 stale 0x19'}
    alert_rule_test:
      - {eval_time: 10m, alertname: LockServerDown}
      - eval_time: 15m
        alertname: LockServerDown
        exp_alerts:
          - exp_labels: {server: dead}
            exp_annotations: {summary: "dead has been unavailable for 10 minutes; run redlock-run --check"}
          - exp_labels: {server: only-b}
            exp_annotations: {summary: "only-b has been unavailable for 10 minutes; run redlock-run --check"}

  - name: a stale export counts for LockServerDown only if the server has no current one
    interval: 1m
    input_series:
      - {series: 'redlock_history_export_timestamp_seconds{instance="current"}', values: '0+60x30'}
      - {series: 'redlock_history_server_up{instance="current",server="dead"}', values: '0x30'}
      - {series: 'redlock_history_server_up{instance="current",server="restarted"}', values: '1x30'}
      - {series: 'redlock_history_export_timestamp_seconds{instance="abandoned"}', values: '0x30'}
      - {series: 'redlock_history_server_up{instance="abandoned",server="dead"}', values: '1x30'}
      - {series: 'redlock_history_server_up{instance="abandoned",server="restarted"}', values: '0x30'}
      - {series: 'redlock_history_export_timestamp_seconds{instance="incomplete"}', values: '0x30'}
      - {series: 'redlock_history_server_up{instance="incomplete",server="single"}', values: '0x30'}
    promql_expr_test:
      - expr: last_over_time(ALERTS{alertstate="firing"}[30m])
        eval_time: 30m
        exp_samples:
          - {value: 1, labels: 'ALERTS{alertstate="firing",alertname="LockServerDown",server="dead"}'}
          - {value: 1, labels: 'ALERTS{alertstate="firing",alertname="LockServerDown",server="single"}'}

  - name: the alerts name the job and the server if the targets have the labels name, server and glob
    interval: 1m
    input_series:
      - series: 'redlock_history_export_timestamp_seconds{instance="a",name="a",server="a",glob="g",exported_glob="*b"}'
        values: '0+60x30'
      - series: 'redlock_history_due_timestamp_seconds{instance="a",name="a",server="a",glob="g",exported_glob="*b",exported_name="web"}'
        values: '0x30'
      - series: 'redlock_history_due_timestamp_seconds{instance="a",name="a",server="a",glob="g",exported_glob="*b",exported_name="db"}'
        values: '9000x30'
      - series: 'redlock_history_last_success_timestamp_seconds{instance="a",name="a",server="a",glob="g",exported_glob="*b",exported_name="db"}'
        values: '0+60x30'
      - series: 'redlock_history_server_up{instance="a",name="a",server="a",glob="g",exported_glob="*b",exported_server="dead"}'
        values: '0x30'
      - series: 'redlock_history_server_up{instance="a",name="a",server="a",glob="g",exported_glob="*b",exported_server="restarted"}'
        values: '1x30'
      - {series: 'redlock_run_runs_total{name="a",exported_name="db",outcome="lost"}', values: '0x9 1x20'}
      - {series: 'redlock_run_runs_total{name="a",exported_name="web",outcome="denied"}', values: '0x9 1x20'}
      - {series: 'redlock_job_max_age_seconds{name="db"}', values: '600x30'}
      # This file is no longer updated after 20 minutes.
      - series: 'redlock_history_export_timestamp_seconds{instance="b",name="b",server="b",glob="g",exported_glob="*b"}'
        values: '0+60x20 1200x9'
      - series: 'redlock_history_due_timestamp_seconds{instance="b",name="b",server="b",glob="g",exported_glob="*b",exported_name="db"}'
        values: '0x30'
    promql_expr_test:
      - expr: ALERTS
        eval_time: 30m
        exp_samples:
          - {value: 1, labels: 'ALERTS{alertstate="firing",alertname="JobOverdue",name="web"}'}
          - {value: 1, labels: 'ALERTS{alertstate="firing",alertname="LockServerDown",server="dead"}'}
          - {value: 1, labels: 'ALERTS{alertstate="firing",alertname="LockLost",name="db"}'}
          - {value: 1, labels: 'ALERTS{alertstate="firing",alertname="LockServersAway",name="web"}'}
