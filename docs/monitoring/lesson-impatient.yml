# For the lesson in docs/metrics.md: these rules have no `for`, and page at a harmless restart.
groups:
  - name: impatient
    rules:
      - alert: BrokerDown
        expr: up{job="kafka"} == 0
        labels: { severity: page }
      - alert: UnderReplicatedPartitions
        expr: kafka_server_replicamanager_underreplicatedpartitions > 0
        labels: { severity: page }
