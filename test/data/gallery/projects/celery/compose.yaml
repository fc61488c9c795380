x-django: &django
  build:
    context: .
    args: [TAG]
  environment:
    BROKER_URL: amqp://shop:${DB_PASSWORD}@broker
  volumes:
    - database:/data

x-server: &server
  <<: *django
  restart: always
  depends_on:
    broker:
      condition: service_healthy
    migrate:
      condition: service_completed_successfully

services:
  broker:
    image: rabbitmq:${TAG}
    restart: always
    environment:
      RABBITMQ_DEFAULT_USER: shop
      RABBITMQ_DEFAULT_PASS: ${DB_PASSWORD}
    volumes:
      - broker:/var/lib/rabbitmq
    healthcheck:
      test: [CMD, bash, -c, ': </dev/tcp/$$HOSTNAME/5672']
      interval: 2s
      retries: 90

  migrate:
    <<: *django
    command: python3 -m django migrate --run-syncdb

  web:
    <<: *server
    command: gunicorn --bind 0.0.0.0:8000 'django.core.wsgi:get_wsgi_application()'
    ports:
      - 8000:8000

  worker:
    <<: *server
    command: python3 -m celery --app shop.tasks worker --pool solo --without-mingle --without-gossip

volumes:
  broker:
  database:
