services:
  plausible_db:
    image: postgres:16-alpine
    restart: always
    volumes:
      - db-data:/var/lib/postgresql/data
    healthcheck:
      test: ["CMD-SHELL", "pg_isready -U postgres"]
      start_period: 1m

  plausible_events_db:
    image: clickhouse/clickhouse-server:24.12-alpine
    restart: always
    volumes:
      - event-data:/var/lib/clickhouse
      - ./clickhouse/logs.xml:/etc/clickhouse-server/config.d/logs.xml:ro
      - ./clickhouse/ipv4-only.xml:/etc/clickhouse-server/config.d/ipv4-only.xml:ro
    ulimits:
      nofile:
        soft: 2048
        hard: 4096
    healthcheck:
      test: ["CMD-SHELL", "wget -q -O - http://127.0.0.1:8123/ || exit 1"]
      start_period: 1m

  plausible:
    image: registry.example.test/plausible/community-edition:v3
    restart: always
    command: sh -c "node db migrate && exec node run"
    depends_on:
      plausible_db:
        condition: service_healthy
      plausible_events_db:
        condition: service_healthy
      mail:
        condition: service_started
        required: false
    ports:
      - 8015:8000
    environment:
      - BASE_URL=${BASE_URL:?BASE_URL is required}
      - DATABASE_URL=postgres://postgres@plausible_db:5432/plausible
      # optional
      - TOTP_VAULT_KEY
      - MAILER_NAME=

  mail:
    image: traefik/whoami
    profiles: [mail]

volumes:
  db-data:
  event-data:
