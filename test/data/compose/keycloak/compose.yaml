services:
  keycloak:
    image: registry.example.test/keycloak/keycloak:${KC_VERSION-26.0}
    command: ["start", "--import-realm"]
    hostname: auth
    domainname: example.test
    mem_limit: 768m
    mem_reservation: 64m
    cpus: 1.5
    pids_limit: 500
    environment:
      KC_DB_URL: jdbc:postgresql://postgres:5432/keycloak
      KC_HEALTH_ENABLED: true
      KC_HTTP_PORT: 8080
      JAVA_OPTS_APPEND: >-
        -Xms64m
        -Xmx512m
    volumes:
      - ./realm-export.json:/opt/keycloak/data/import/realm.json:ro
    healthcheck:
      test: ["CMD-SHELL", "wget -q -O /dev/null http://127.0.0.1:9000/"]
      interval: 30s
      start_period: 1m
      start_interval: 1s
    ports:
      - name: web
        target: 8080
        published: "8014"
        app_protocol: http
    depends_on:
      - postgres

  postgres:
    image: postgres:16-alpine
    command: postgres -c 'max_connections=200'
    stop_signal: SIGINT
    volumes:
      - type: volume
        source: postgres_data
        target: /var/lib/postgresql/data
        volume:
          nocopy: true

volumes:
  postgres_data:
    labels:
      backup: daily
