# For the lesson in docs/metrics.md: these rules watch only availability, and miss a loss of records.
groups:
  - name: availability
    rules:
      - alert: OfflinePartitions
        expr: max(kafka_controller_kafkacontroller_offlinepartitionscount) > 0
        for: 15s
        labels: { severity: page }
      - alert: UnderMinIsrPartitions
        expr: sum(kafka_server_replicamanager_underminisrpartitioncount) > 0
        for: 15s
        labels: { severity: page }
