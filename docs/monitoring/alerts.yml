# Prometheus alert rules for `tribunal serve --metrics`, and for Kafka with Strimzi's exporter rules and Kafka Exporter.
groups:
  - name: kafka
    rules:
      - alert: UncleanLeaderElection
        expr: sum(increase(kafka_controller_controllerstats_uncleanleaderelections_total[5m])) > 0
        labels: { severity: critical }
        annotations:
          summary: A replica that was not in sync became a leader. Acknowledged records may be lost.
      - alert: OfflinePartitions
        expr: max(kafka_controller_kafkacontroller_offlinepartitionscount) > 0
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: Partitions have no leader, so they can be neither written nor read.
      - alert: UnderMinIsrPartitions
        expr: sum(kafka_server_replicamanager_underminisrpartitioncount) > 0
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: Partitions have fewer in-sync replicas than min.insync.replicas, and reject writes with acks=all.
      - alert: NoActiveController
        expr: (sum(kafka_controller_kafkacontroller_activecontrollercount) or vector(0)) < 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: No controller is active, so no leader can be elected.
      # A restart leaves partitions under-replicated for a while, too.
      - alert: UnderReplicatedPartitions
        expr: sum(kafka_server_replicamanager_underreplicatedpartitions) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: Replicas have been out of sync for ten minutes.
      - alert: ConsumerGroupStalled
        expr: kafka_consumergroup_lag > 0 and changes(kafka_consumergroup_current_offset[2m]) == 0
        for: 3m
        labels: { severity: warning }
        annotations:
          summary: A consumer group has records to read in a partition, but has committed nothing there for minutes.
