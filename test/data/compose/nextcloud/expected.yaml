answers: {8002: nextcloud}
running:
  db: []
  redis: []
  app:
    - reach "$MYSQL_HOST:3306" && reach "$REDIS_HOST:6379"
    - test "$MYSQL_USER" = nextcloud
    - echo shared > /var/www/html/mark
  cron:
    - has /var/www/html/mark shared
    - has /proc/1/cmdline /cron.sh
