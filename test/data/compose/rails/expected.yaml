answers: {3005: ruby}
jobs: [prepare]
running:
  db:
    - has "$POSTGRES_PASSWORD_FILE" database-example
  web:
    - has assets compiled && has config/master.key master-example
    - test "$RAILS_ENV $RAILS_LOG_LEVEL $(id -u)" = 'production debug 1000'
