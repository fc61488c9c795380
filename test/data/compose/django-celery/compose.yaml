x-app: &app
  build:
    context: .
    args:
      RELEASE: ${RELEASE:-dev}
  env_file: .env.app
  restart: unless-stopped
  volumes:
    - media:/app/media
  depends_on: &ready
    db:
      condition: service_healthy
    redis:
      condition: service_healthy

x-check: &check
  interval: 2s
  timeout: 3s
  retries: 15

services:
  migrate:
    <<: *app
    command: python manage.py migrate --noinput
    restart: "no"

  web:
    <<: *app
    command: >
      sh -c "python manage.py collectstatic --noinput &&
             exec gunicorn shop.wsgi --bind 0.0.0.0:8000"
    ports:
      - "8004:8000"
    depends_on:
      <<: *ready
      migrate:
        condition: service_completed_successfully

  worker:
    <<: *app
    command: celery -A shop worker -l INFO
    stop_grace_period: 1m30s
    deploy:
      replicas: 2

  beat:
    <<: *app
    command: [celery, -A, shop, beat]

  db:
    image: postgres:16-alpine
    environment:
      POSTGRES_USER: shop
      POSTGRES_PASSWORD: shop
    volumes:
      - pgdata:/var/lib/postgresql/data/
    healthcheck:
      <<: *check
      test: ["CMD-SHELL", "pg_isready -U $${POSTGRES_USER}"]

  redis:
    image: redis:7-alpine
    healthcheck:
      <<: *check
      test: redis-cli ping | grep PONG

volumes:
  pgdata:
  media:
