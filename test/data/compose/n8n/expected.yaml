answers: {5678: n8n}
running:
  postgres:
    - /docker-entrypoint-initdb.d/init-data.sh | grep 'USER flows'
  redis: []
  n8n:
    - test "$ENCRYPTION_KEY" = key-example && reach postgres:5432
  n8n-worker:
    - has /proc/1/cmdline worker && reach n8n:5678
