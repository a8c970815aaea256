# Cases for `promtool test rules`, which history_metrics_test.cpp runs. The clock starts at 0.
rule_files: [../../scripts/packaging/redlock-run.rules.yml]
evaluation_interval: 5m
tests:
  - name: a job is overdue after 15 minutes, until it succeeds, unless it is paused
    interval: 5m
    input_series:
      - {series: 'redlock_history_export_timestamp_seconds', values: '0+300x12'}
      - {series: 'redlock_history_due_timestamp_seconds{name="missed"}', values: '600x8 9000x3'}
      - {series: 'redlock_history_paused{name="missed"}', values: '0x12'}
      - {series: 'redlock_history_due_timestamp_seconds{name="healthy"}', values: '300+300x12'}
      - {series: 'redlock_history_paused{name="healthy"}', values: '0x12'}
      - {series: 'redlock_history_due_timestamp_seconds{name="paused"}', values: '600x12'}
      - {series: 'redlock_history_paused{name="paused"}', values: '1x12'}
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
          - {value: 1, labels: 'ALERTS{alertstate="firing",alertname="HistoryExportStale",instance="b",glob="r*"}'}

  - name: JobWithoutSuccess ignores a job with a due time, also for a day after the exporting host has gone down
    interval: 5m
    input_series:
      - {series: 'redlock_history_export_timestamp_seconds{instance="a"}', values: '0+300x360 stale'}
      - {series: 'redlock_history_last_success_timestamp_seconds{instance="a",name="monthly"}', values: '1x360 stale'}
      - {series: 'redlock_history_due_timestamp_seconds{instance="a",name="monthly"}', values: '2600000x360 stale'}
      - {series: 'redlock_history_paused{instance="a",name="monthly"}', values: '0x360 stale'}
      - {series: 'redlock_run_last_success_timestamp_seconds{instance="b",name="monthly"}', values: '1x700'}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 30h}
      - {expr: ALERTS, eval_time: 30h10m}
      - expr: ALERTS
        eval_time: 53h
        exp_samples:
          - {value: 1, labels: 'ALERTS{alertstate="firing",alertname="HistoryExportStale",instance="a"}'}
      - expr: ALERTS
        eval_time: 55h
        exp_samples:
          - {value: 1, labels: 'ALERTS{alertstate="firing",alertname="JobWithoutSuccess",name="monthly"}'}

  - name: JobWithoutSuccess fires for a job that succeeds on no host, and at once for one that has lost its due time
    interval: 5m
    input_series:
      - {series: 'redlock_history_last_success_timestamp_seconds{name="never"}', values: '0x360'}
      - {series: 'redlock_run_last_success_timestamp_seconds{name="done"}', values: '0x360'}
      - {series: 'redlock_history_last_success_timestamp_seconds{name="done"}', values: '0x200 60000x159'}
      - {series: 'redlock_history_last_success_timestamp_seconds{name="evicted"}', values: '1x358 0 0'}
      - {series: 'redlock_history_due_timestamp_seconds{name="evicted"}', values: '2600000x358 stale'}
      - {series: 'redlock_history_paused{name="evicted"}', values: '0x360'}
    alert_rule_test:
      - eval_time: 30h
        alertname: JobWithoutSuccess
        exp_alerts:
          - exp_labels: {name: never}
            exp_annotations: {summary: "never has not succeeded on any host for more than 26 hours"}
          - exp_labels: {name: evicted}
            exp_annotations: {summary: "evicted has not succeeded on any host for more than 26 hours"}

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
