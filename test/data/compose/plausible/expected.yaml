answers: {8015: plausible}
running:
  plausible_db: []
  plausible_events_db:
    - cd /etc/clickhouse-server/config.d && has logs.xml warning && has ipv4-only.xml listen_host
    - grep 'open files *2048 *4096' /proc/1/limits
  plausible:
    - test "$BASE_URL ${MAILER_NAME+set}" = 'https://stats.example.test set' && reach plausible_events_db:8123
