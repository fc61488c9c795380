services:
  db:
    image: postgres:16
    restart: unless-stopped
    environment:
      POSTGRES_PASSWORD_FILE: /run/secrets/db_password
    secrets: [db_password]
    volumes: ["postgres:/var/lib/postgresql/data"]
    healthcheck:
      test: pg_isready -U postgres
      interval: 2s
      retries: 30

  prepare:
    extends:
      file: common.yml
      service: rails
    command: bundle exec rails db:prepare
    depends_on:
      db: {condition: service_healthy}

  web:
    extends:
      file: common.yml
      service: rails
    command: bash -c "rm -f tmp/pids/server.pid && exec bundle exec rails s -b '0.0.0.0'"
    restart: unless-stopped
    stdin_open: true
    tty: true
    depends_on:
      prepare: {condition: service_completed_successfully}

secrets:
  db_password:
    file: ./config/db_password.txt
  master_key:
    file: ./config/master_key.txt

volumes:
  postgres:
