answers: {9092: cp-kafka, 8080: kafka-ui}
jobs: [init-topics]
running:
  broker:
    - test "$KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS" = 0
  kafka-ui:
    - reach "$KAFKA_CLUSTERS_0_BOOTSTRAPSERVERS"
