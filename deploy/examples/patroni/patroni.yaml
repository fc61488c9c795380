scope: pg
etcd3:
  hosts: etcd-1:2379,etcd-2:2379,etcd-3:2379
restapi:
  listen: 0.0.0.0:8008
bootstrap:
  # These apply at the first start. Later, change them with "patronictl edit-config".
  dcs:
    # A lost primary is replaced after `ttl` seconds.
    ttl: 25
    loop_wait: 5
    retry_timeout: 10
    # A commit is confirmed only when a second member has it.
    synchronous_mode: true
    synchronous_mode_strict: true
    # The primary stays while etcd is unreachable, as long as all members answer it.
    failsafe_mode: true
    postgresql:
      use_pg_rewind: true
  initdb: [data-checksums, encoding: UTF8]
postgresql:
  listen: 0.0.0.0:5432
  bin_dir: /usr/lib/postgresql/17/bin
  data_dir: /data/pg
  pgpass: /tmp/pgpass
  parameters:
    unix_socket_directories: /tmp
  pg_hba:
    - local all all trust
    - host all all all scram-sha-256
    - host replication replicator all scram-sha-256
