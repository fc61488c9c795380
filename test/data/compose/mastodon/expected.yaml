otherPorts: [3022]
running:
  db: []
  redis: []
  web:
    - reach "$DB_HOST:5432" && reach streaming:4000
    - test "$SMTP_FROM_ADDRESS" = 'Mastodon <notifications@example.test>'
  streaming:
    - reach "$REDIS_HOST:6379"
  sidekiq: []
