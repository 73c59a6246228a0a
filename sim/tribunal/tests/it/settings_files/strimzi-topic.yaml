apiVersion: kafka.strimzi.io/v1beta2
kind: KafkaTopic
metadata:
  name: parcels
spec:
  partitions: 6
  replicas: 2
  config:
    cleanup.policy: compact
    min.insync.replicas: 2
