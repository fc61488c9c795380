name: shop

x-app: &app
  image: shop:${VERSION}
  build: .
  secrets: [db_password]
  environment:
    VERSION: ${VERSION}
    DATABASE_HOST: db

services:
  web:
    <<: *app
    command: web
    configs: [settings]
    depends_on:
      migrate: { condition: service_completed_successfully }
      cache: { condition: service_started }
    deploy:
      replicas: ${REPLICAS}
      labels:
        shoal.http.host: shop.localhost
        shoal.http.https: optional
      update_config: { parallelism: 2, monitor: 1s }
      resources:
        limits: { memory: 256M }
  worker:
    <<: *app
    command: worker
    depends_on:
      migrate: { condition: service_completed_successfully }
    deploy:
      replicas: 2
      update_config: { parallelism: 2, monitor: 1s }
  migrate:
    <<: *app
    command: [job, applied 3 migrations]
    depends_on: [db]
  report:
    <<: *app
    command: [job, wrote the sales report]
    depends_on: [db]
    deploy:
      mode: replicated-job
      labels:
        shoal.schedule: '*/5 * * * *'
  db:
    image: shop-db:17
    build: .
    command: db
    secrets: [db_password]
    volumes: [data:/data]
    deploy:
      placement:
        constraints: [node.hostname != w3]
      resources:
        reservations: { cpus: '0.25', memory: 256M }
  cache:
    image: shop-cache:8
    build: .
    command: cache

volumes:
  data:

secrets:
  db_password:
    environment: DB_PASSWORD

configs:
  settings:
    content: |
      currency = "EUR"
      page_size = 24
