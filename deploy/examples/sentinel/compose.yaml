# Redis on three nodes. Applications on the network `default` reach the primary at redis:6379.
# Deploy it with DB_PASSWORD in the environment or in the file .env.
services:
  sentinel:
    build: .
    command: start-sentinel
    hostname: "sentinel-{{.Task.Slot}}"
    init: true
    environment:
      REDISCLI_AUTH: ${DB_PASSWORD:?}
    healthcheck:
      test: redis-cli -p 26379 ping | grep -q PONG
      interval: 10s
      retries: 6
    volumes: [sentinel:/data]
    deploy:
      replicas: 3
      placement: { max_replicas_per_node: 1 }

  redis:
    build: .
    command: start-redis
    hostname: "redis-{{.Task.Slot}}"
    init: true
    stop_grace_period: 30s
    environment:
      REDISCLI_AUTH: ${DB_PASSWORD:?}
    healthcheck:
      # A replica is ready when it has caught up. It is not restarted while a new primary is chosen.
      test: redis-cli info replication | grep -qE '^(role:master|master_link_status:up)'
      interval: 10s
      retries: 30
    volumes: [redis:/data]
    deploy:
      replicas: 3
      placement: { max_replicas_per_node: 1 }
      labels:
        shoal.traffic.check: redis-cli info replication | grep -q '^min_slaves_good_slaves:[1-9]' && redis-cli role | grep -qx master

volumes:
  sentinel:
    name: "${COMPOSE_PROJECT_NAME}_sentinel-{{.Task.Slot}}"
    labels: { shoal.backup.mode: live }
  redis:
    name: "${COMPOSE_PROJECT_NAME}_redis-{{.Task.Slot}}"
    labels: { shoal.backup.mode: pause }
