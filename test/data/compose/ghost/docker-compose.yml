version: '3.1'

services:

  ghost:
    image: ghost:5-alpine
    restart: always
    ports:
      - 2368
      - 8012:2368
    links:
      - db:mysql
    environment:
      database__client: mysql
      database__connection__host: mysql
      url: http://localhost:8012
      NODE_ENV:
    volumes:
      - ghost:/var/lib/ghost/content
      - /var/lib/ghost/cache

  db:
    image: mysql:8.0
    restart: always
    cap_add:
      - SYS_NICE
    environment:
      MYSQL_ROOT_PASSWORD_FILE: /run/secrets/db-root
    secrets:
      - db-root
    healthcheck:
      test: ['CMD', 'mysqladmin', 'ping', '-h', '127.0.0.1', '--silent']
      interval: 3s
      retries: 5
      start_period: 30s
    volumes:
      - db:/var/lib/mysql

secrets:
  db-root:
    file: secrets/db-root.txt

volumes:
  ghost:
  db:
