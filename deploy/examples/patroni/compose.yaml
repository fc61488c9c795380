# PostgreSQL on three nodes. Applications on the network `default` reach the primary at pg:5432.
# Deploy it with DB_PASSWORD in the environment or in the file .env.
# Do not use Debian 12's Patroni 3.0.2: a former primary can take the leader's lock back, and confirmed writes are lost.
services:
  etcd:
    build: .
    command: etcd --logger zap
    hostname: "etcd-{{.Task.Slot}}"
    environment:
      ETCD_NAME: "etcd-{{.Task.Slot}}"
      ETCD_DATA_DIR: /data/etcd
      ETCD_LISTEN_PEER_URLS: http://0.0.0.0:2380
      ETCD_LISTEN_CLIENT_URLS: http://0.0.0.0:2379
      ETCD_ADVERTISE_CLIENT_URLS: "http://etcd-{{.Task.Slot}}:2379"
      ETCD_INITIAL_ADVERTISE_PEER_URLS: "http://etcd-{{.Task.Slot}}:2380"
      ETCD_INITIAL_CLUSTER: etcd-1=http://etcd-1:2380,etcd-2=http://etcd-2:2380,etcd-3=http://etcd-3:2380
      ETCD_AUTO_COMPACTION_RETENTION: 1h
      # A backup may pause a member, and that should cause no election.
      ETCD_HEARTBEAT_INTERVAL: 500
      ETCD_ELECTION_TIMEOUT: 2500
    healthcheck:
      test: busybox wget -qO- http://127.0.0.1:2379/health
      interval: 10s
      retries: 30
    # etcd asks for no password, so only the members can reach it.
    networks: [members]
    volumes: [etcd:/data]
    deploy:
      replicas: 3
      placement: { max_replicas_per_node: 1 }

  pg:
    build: .
    command: patroni /etc/patroni.yaml
    hostname: "pg-{{.Task.Slot}}"
    init: true
    stop_grace_period: 1m
    depends_on:
      etcd: { condition: service_healthy }
    environment:
      PATRONI_NAME: "pg-{{.Task.Slot}}"
      PATRONI_RESTAPI_CONNECT_ADDRESS: "pg-{{.Task.Slot}}:8008"
      PATRONI_POSTGRESQL_CONNECT_ADDRESS: "pg-{{.Task.Slot}}:5432"
      PATRONI_SUPERUSER_USERNAME: postgres
      PATRONI_SUPERUSER_PASSWORD: ${DB_PASSWORD:?}
      PATRONI_REPLICATION_USERNAME: replicator
      PATRONI_REPLICATION_PASSWORD: ${DB_PASSWORD:?}
      PATRONI_RESTAPI_USERNAME: patroni
      PATRONI_RESTAPI_PASSWORD: ${DB_PASSWORD:?}
    healthcheck:
      test: busybox wget -qO- http://127.0.0.1:8008/readiness
      interval: 10s
      retries: 30
      # A new member first copies the whole database.
      start_period: 1h
    networks: [default, members]
    volumes: [pg:/data]
    deploy:
      replicas: 3
      placement: { max_replicas_per_node: 1 }
      # A restarted member needs this time to become the synchronous one again.
      update_config: { delay: 20s }
      labels:
        # /primary alone passes as soon as a member has the leader's lock, while it is still read-only.
        shoal.traffic.check: >-
          busybox wget -qO- http://127.0.0.1:8008/primary | grep -Eq '"role": "(master|primary)"'

networks:
  members: { internal: true }

volumes:
  etcd:
    name: "${COMPOSE_PROJECT_NAME}_etcd-{{.Task.Slot}}"
    labels: { shoal.backup.mode: pause }
  pg:
    name: "${COMPOSE_PROJECT_NAME}_pg-{{.Task.Slot}}"
    labels: { shoal.backup.mode: pause }
