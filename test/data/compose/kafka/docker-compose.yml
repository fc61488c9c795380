---
version: '2'
services:
  broker:
    image: confluentinc/cp-kafka:7.6.1
    platform: linux/${ARCHITECTURE:-amd64}
    hostname: broker
    container_name: broker
    ports:
      - "9092:9092"
    environment:
      KAFKA_NODE_ID: 1
      KAFKA_ADVERTISED_LISTENERS: 'PLAINTEXT://broker:29092,PLAINTEXT_HOST://localhost:9092'
      KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS: 0
    healthcheck:
      # The broker asks itself by its own name.
      test: wget -q -O /dev/null http://broker:29092 || exit 1
      interval: 2s
      retries: 20

  init-topics:
    image: confluentinc/cp-kafka:7.6.1
    restart: on-failure
    depends_on:
      broker:
        condition: service_healthy
    entrypoint: [ '/bin/sh', '-c' ]
    command:
      - |
        for topic in orders payments; do
          kafka-topics --bootstrap-server broker:29092 --create --if-not-exists --topic $$topic
        done

  kafka-ui:
    image: provectuslabs/kafka-ui:latest
    pull_policy: if_not_present
    ports:
      - 8080:8080
    depends_on:
      - broker
      - init-topics
    environment:
      KAFKA_CLUSTERS_0_BOOTSTRAPSERVERS: broker:29092
