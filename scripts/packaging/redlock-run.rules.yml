# Prometheus alerts for the files that --metrics-file writes for node_exporter. The first three alerts need only
# the export of --history, which a single host can run: see redlock-run-recipes(7).
groups:
  - name: redlock-run
    rules:
      # Jobs with --schedule, with a tolerance of 15 minutes. The due time is compared with the time of its export,
      # because the job may have run since. If several files list a job, the latest export decides.
      - alert: JobOverdue
        expr: >-
          max by (name) (
            redlock_history_export_timestamp_seconds
              - ignoring (name) group_right () redlock_history_due_timestamp_seconds > 15 * 60
            unless redlock_history_paused == 1
            and topk by (name) (1,
              redlock_history_export_timestamp_seconds
                + ignoring (name) group_right () 0 * redlock_history_due_timestamp_seconds
            )
          )
        annotations:
          summary: "{{ $labels.name }} is overdue by {{ $value | humanizeDuration }}"
      # Jobs without a due time. The threshold suits those that run once a day on any host. If no export lists a
      # job at present, its due time is remembered for as long as HistoryExportStale fires.
      - alert: JobWithoutSuccess
        expr: >-
          time() - max by (name) (
            {__name__=~"redlock_(run|history)_last_success_timestamp_seconds"}
          ) > 26 * 3600
          unless on (name) (
            redlock_history_due_timestamp_seconds
            or last_over_time(redlock_history_due_timestamp_seconds[1d]) unless on (name) redlock_history_paused
          )
        annotations:
          summary: "{{ $labels.name }} has not succeeded on any host for more than 26 hours"
      # last_over_time() keeps the series for a day after the exporting host has gone down, but not if only its
      # glob has changed.
      - alert: HistoryExportStale
        expr: >-
          time() - (
            redlock_history_export_timestamp_seconds
            or last_over_time(redlock_history_export_timestamp_seconds[1d])
              unless ignoring (glob) redlock_history_export_timestamp_seconds
          ) > 600
        annotations:
          summary: "the job history has not been exported for 10 minutes; check redlock-run --history"
      # increase() ignores the first sample of a series, so series that appeared in the last hour count in full.
      - alert: LockLost
        expr: >-
          sum by (name) (
            increase(redlock_run_runs_total{outcome=~"lost|survivors"}[1h]) > 0
            or redlock_run_runs_total{outcome=~"lost|survivors"}
              unless last_over_time(redlock_run_runs_total{outcome=~"lost|survivors"}[1w] offset 1h)
          ) > 0
        annotations:
          summary: "{{ $labels.name }} lost its lock while it ran"
      - alert: LockServersAway
        expr: >-
          sum by (name) (
            increase(redlock_run_runs_total{outcome=~"unavailable|denied"}[1h]) > 0
            or redlock_run_runs_total{outcome=~"unavailable|denied"}
              unless last_over_time(redlock_run_runs_total{outcome=~"unavailable|denied"}[1w] offset 1h)
          ) > 0
        annotations:
          summary: "{{ $labels.name }} could not acquire its lock: servers unavailable or access denied"
