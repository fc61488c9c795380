# Copy this file, docker-compose.env and .env into a folder, and start it.
services:
  broker:
    image: docker.io/library/redis:7
    restart: unless-stopped
    volumes:
      - redisdata:/data
  db:
    image: docker.io/library/postgres:16
    restart: unless-stopped
    volumes:
      - pgdata:/var/lib/postgresql/data
    environment:
      POSTGRES_DB: paperless
  webserver:
    image: registry.example.test/paperless-ngx/paperless-ngx:latest
    restart: unless-stopped
    depends_on:
      - db
      - broker
      - gotenberg
    ports:
      - "8011:8000"
    volumes:
      - data:/usr/src/paperless/data
      - media:/usr/src/paperless/media
    env_file:
      - docker-compose.env
      - path: ./local.env
        required: false
    environment:
      PAPERLESS_REDIS: redis://broker:6379
      PAPERLESS_DBHOST: db
      PAPERLESS_TIKA_ENABLED: 1
      PAPERLESS_FILENAME_FORMAT: "{{ created_year }}/{{ title }}"
  gotenberg:
    image: docker.io/gotenberg/gotenberg:8
    restart: unless-stopped
    command:
      - "gotenberg"
      - "--chromium-disable-javascript=true"
volumes:
  data:
  media:
  pgdata:
  redisdata:
