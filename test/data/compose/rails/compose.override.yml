services:
  web:
    ports:
      - "3005:3000"
    environment:
      RAILS_LOG_LEVEL: debug
