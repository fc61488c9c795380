services:
  app:
    restart: always
    environment:
      APP_ENV: production
  nginx:
    ports: !override
      - "8024:80"
  mysql:
    ports: !reset []
