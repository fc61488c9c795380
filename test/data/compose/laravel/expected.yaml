answers: {8024: nginx}
running:
  app:
    - test "$APP_ENV" = production && has artisan php && reach "$DB_HOST:3306"
    - has /proc/mounts 'framework/cache tmpfs'
  queue:
    - has /proc/1/cmdline queue:work
  nginx:
    - has /etc/nginx/conf.d/default.conf app:9000 && reach app:9000
  mysql: []
