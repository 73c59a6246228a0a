services:
  kafka-1:
    image: apache/kafka
    environment: &broker
      KAFKA_MIN_INSYNC_REPLICAS: 2
      KAFKA_NUM_REPLICA_FETCHERS: 4
  kafka-2:
    image: apache/kafka
    environment: *broker
