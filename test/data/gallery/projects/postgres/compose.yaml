services:
  db:
    image: postgres:${TAG}
    restart: unless-stopped
    environment:
      POSTGRES_DB: shop
      POSTGRES_PASSWORD: ${DB_PASSWORD}
    volumes:
      - data:/var/lib/postgresql/data
      - ./init:/docker-entrypoint-initdb.d:ro
    healthcheck:
      test: pg_isready -h 127.0.0.1 -U postgres
      interval: 2s
      retries: 90

  migrate:
    image: postgres:${TAG}
    command: psql -v ON_ERROR_STOP=1 -1 -f /migrations/${TAG}.sql
    environment: &client
      PGHOST: db
      PGUSER: postgres
      PGDATABASE: shop
      PGPASSWORD: ${DB_PASSWORD}
    volumes:
      - ./migrations:/migrations:ro
    depends_on:
      db:
        condition: service_healthy

  client:
    image: postgres:${TAG}
    restart: unless-stopped
    init: true
    command: sleep infinity
    environment: *client
    depends_on:
      migrate:
        condition: service_completed_successfully

volumes:
  data:
