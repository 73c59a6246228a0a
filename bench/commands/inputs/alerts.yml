groups:
  - name: readings
    rules:
      - alert: ReplicasBehind
        expr: sum(kafka_server_replicamanager_underreplicatedpartitions) > 0
      - alert: PartitionBehind
        expr: kafka_cluster_partition_underreplicated > 0
      - alert: NoLeader
        expr: max(kafka_controller_kafkacontroller_offlinepartitionscount) > 0
