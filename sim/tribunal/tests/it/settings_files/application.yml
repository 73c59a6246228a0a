spring:
  kafka:
    bootstrap-servers: queue-1:9092
    producer:
      acks: 1 # the leader is enough
      retries: 3
    consumer:
      group-id: parcels
      auto-offset-reset: earliest
