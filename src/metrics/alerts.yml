# Alert rules of Prometheus for nodes of Engset. Copy the file, adapt the thresholds, and list it in rule_files.
groups:
  - name: engset
    rules:
      - alert: EngsetProcessesCrash
        expr: increase(engset_crashes_total[5m]) > 10
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Processes keep crashing.
          description: engset crashes shows where.
      - alert: EngsetMailboxIsLong
        expr: engset_longest_mailbox_messages > 10000
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A mailbox stays long.
          description: engset doctor names the process.
      - alert: EngsetCallsTimeOut
        expr: increase(engset_call_timeouts_total[5m]) > 10
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Calls keep timing out.
          description: engset doctor names the server.
      - alert: EngsetSchedulersAreBusy
        expr: rate(engset_schedulers_busy_seconds_total[5m]) / engset_schedulers > 0.9
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: The schedulers are hardly ever idle.
          description: engset top and engset profile show the work.
      - alert: EngsetLimitIsNear
        expr: >-
          engset_processes / engset_processes_max > 0.8
          or engset_descriptors / engset_descriptors_max > 0.8
          or engset_atoms / engset_atoms_max > 0.8
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: Processes, descriptors or atoms are above 80 % of their limit.
          description: engset doctor looks for the owner.
      - alert: EngsetLogDropsEvents
        expr: increase(engset_log_dropped_total[5m]) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: The log drops events.
          description: engset log shows what floods it.
      - alert: EngsetMetricsAreIncomplete
        expr: increase(engset_metric_dropped_total[5m]) + increase(engset_metric_overflows_total[5m]) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: Updates of metrics are dropped, or lose their labels.
          description: The log names a metric that is refused or has too many series.
      - alert: EngsetServiceIsDown
        expr: engset_service_running == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The service {{ $labels.service }} does not run.
          description: engset services gives the cause.
      - alert: EngsetCertificateExpires
        expr: engset_certificate_expiry_timestamp_seconds - time() < 7 * 24 * 3600
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: The certificate of the {{ $labels.kind }} {{ $labels.name }} expires within a week.
          description: engset doctor gives the date. For short-lived certificates, lower the threshold.
