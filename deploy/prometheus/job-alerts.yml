# Alerts for the queues and schedules of d-engine. Load them with `rule_files: [job-alerts.yml]`.
# docs/monitor-jobs.md explains them. Every process reports the same figures, so each rule takes their
# maximum, and fires once however many processes Prometheus scrapes.
groups:
  - name: d-engine-jobs
    rules:
      - alert: DEngineQueueFailing
        expr: max by (cluster, kind, queue) (d_engine_queue_failing) == 1
        for: 10s
        labels:
          severity: critical
        annotations:
          summary: Queue {{ $labels.queue }} fails most of its attempts
          description: >-
            The console and `d-engine queue show` list the errors. After you have fixed the cause, run the jobs
            that are backing off.

      - alert: DEngineQueueHasNoWorker
        expr: max by (cluster, kind, queue) (d_engine_queue_lacks_worker) == 1
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: Queue {{ $labels.queue }} has jobs to run, but no worker
          description: >-
            Start a worker, or look in its log for why it has stopped. Check the spelling of the queue's name.

      - alert: DEngineJobWaitsTooLong
        expr: >-
          max by (cluster, kind, queue) (d_engine_queue_oldest_waiting_age_seconds) > 600
          unless max by (cluster, kind, queue) (d_engine_queue_paused + d_engine_queue_lacks_worker) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: Queue {{ $labels.queue }} has a job that has waited {{ $value | humanizeDuration }}
          description: >-
            `d-engine queue show` says what holds it back: busy workers, a rate limit or its group.

      - alert: DEngineScheduleFailing
        expr: max by (cluster, schedule) (d_engine_schedule_failing) == 1
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: Schedule {{ $labels.schedule }} has failed its last run
          description: >-
            `d-engine schedules` shows the error, and `d-engine schedules run` starts another run.

      - alert: DEngineScheduleOverdue
        expr: max by (cluster, schedule) (d_engine_schedule_overdue_seconds) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: Schedule {{ $labels.schedule }} is {{ $value | humanizeDuration }} overdue
          description: >-
            No process has run it, or its last run is still going. If you no longer use it, delete its keys.

      - alert: DEngineJobMetricsIncomplete
        expr: max by (cluster) (d_engine_queues_omitted + d_engine_schedules_omitted) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: Some queues or schedules of {{ $labels.cluster }} have no metrics
          description: >-
            No other alert covers them. There are more than 100, or they cannot be read: see `d-engine status`.
