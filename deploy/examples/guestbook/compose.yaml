# The application of docs/start/production.md. It needs SITE in the file .env, and a password in db-password.txt.
name: guestbook

services:
  db:
    image: postgres:17
    environment:
      POSTGRES_PASSWORD_FILE: /run/secrets/db_password
    secrets: [db_password]
    volumes: [data:/var/lib/postgresql/data]
    healthcheck:
      # By TCP, because the image's first start answers on the socket while it still initialises.
      test: pg_isready -h 127.0.0.1 -U postgres
      interval: 5s
      start_period: 1m
    restart: always

  migrate:
    build: .
    command: python migrate.py
    secrets: [db_password]
    depends_on:
      db: { condition: service_healthy }

  web:
    build: .
    init: true
    secrets: [db_password]
    depends_on:
      migrate: { condition: service_completed_successfully }
    labels:
      shoal.http.host: ${SITE:?the host name of the guestbook}
    deploy:
      replicas: 3

volumes:
  data:
    labels:
      shoal.volume.database: postgres
      shoal.volume.on-node-loss: standby

secrets:
  db_password:
    file: db-password.txt
