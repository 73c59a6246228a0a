spring:
  kafka:
    streams:
      application-id: tally
      replication-factor: 3
      properties:
        processing.guarantee: exactly_once_v2
        consumer.session.timeout.ms: 10000
        num.standby.replicas: 1
        commit.interval.ms: 1000
