x-logging: &logging
  logging:
    driver: json-file
    options:
      max-size: "10m"
      max-file: "3"

services:
  setup:
    image: registry.example.test/elasticsearch/elasticsearch:${STACK_VERSION}
    user: "0"
    init: true
    volumes:
      - certs:/usr/share/elasticsearch/config/certs
    command: >
      bash -c '
        if [ x${ELASTIC_PASSWORD} = x ]; then
          echo "Set ELASTIC_PASSWORD in .env";
          exit 1;
        fi;
        echo authority > /usr/share/elasticsearch/config/certs/ca.crt;
      '

  elasticsearch:
    <<: *logging
    image: registry.example.test/elasticsearch/elasticsearch:${STACK_VERSION}
    depends_on:
      setup:
        condition: service_completed_successfully
    volumes:
      - certs:/usr/share/elasticsearch/config/certs:ro
      - esdata:/usr/share/elasticsearch/data
    ports:
      - ${ES_PORT}:9200
    environment:
      - node.name=es01
      - discovery.type=single-node
      - "ES_JAVA_OPTS=-Xms512m -Xmx512m"
    deploy:
      resources:
        limits:
          memory: ${MEM_LIMIT}
          cpus: '1.0'
    ulimits:
      nproc: 4096
    healthcheck:
      test:
        [
          "CMD-SHELL",
          "curl -s http://localhost:9200",
        ]
      interval: 3s
      timeout: 10s
      retries: 120

  logstash:
    <<: *logging
    image: registry.example.test/logstash/logstash:${STACK_VERSION}
    volumes:
      - ./logstash.conf:/usr/share/logstash/pipeline/logstash.conf:ro,Z
    depends_on:
      - elasticsearch

  kibana:
    <<: *logging
    image: registry.example.test/kibana/kibana:${STACK_VERSION}
    ports:
      - 5601:5601
    mem_limit: ${MEM_LIMIT}
    depends_on:
      elasticsearch:
        condition: service_healthy

volumes:
  certs:
  esdata:
