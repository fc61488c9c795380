answers: {8001: wordpress}
running:
  db:
    - test "$MYSQL_PASSWORD" = 'pa$$ word#1'
  wordpress:
    - reach "$WORDPRESS_DB_HOST"
    - has /usr/local/etc/php/conf.d/uploads.ini 64M
    - echo "$WORDPRESS_CONFIG_EXTRA" | grep -F ' $_SERVER['
