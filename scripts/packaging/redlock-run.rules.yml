# Prometheus alerts for hosts whose node_exporter reads the --metrics-file output. The first two alerts need
# only the job history, which a single host can export: see redlock-run-recipes(7).
groups:
  - name: redlock-run
    rules:
      # The 26-hour threshold suits jobs that run once a day on any host.
      - alert: JobWithoutSuccess
        expr: >-
          time() - max by (name) (
            {__name__=~"redlock_(run|history)_last_success_timestamp_seconds"}
          ) > 26 * 3600
        annotations:
          summary: "{{ $labels.name }} has not succeeded on any host for more than 26 hours"
      # last_over_time() keeps the series for a day after the exporting host has gone down.
      - alert: HistoryExportStale
        expr: time() - last_over_time(redlock_history_export_timestamp_seconds[1d]) > 600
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
