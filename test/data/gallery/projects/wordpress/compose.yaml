services:
  db:
    image: mariadb:${TAG}
    restart: always
    environment:
      MARIADB_DATABASE: wordpress
      MARIADB_USER: wordpress
      MARIADB_PASSWORD: ${DB_PASSWORD}
    volumes:
      - ./db:/var/lib/mysql
    healthcheck:
      test: mariadb-admin ping -h 127.0.0.1
      interval: 2s
      retries: 90

  wordpress:
    image: wordpress:${TAG}
    restart: always
    depends_on:
      db:
        condition: service_healthy
    ports:
      - 127.0.0.1:8080:80
    environment:
      WORDPRESS_DB_HOST: db
      WORDPRESS_DB_NAME: wordpress
      WORDPRESS_DB_USER: wordpress
      WORDPRESS_DB_PASSWORD: ${DB_PASSWORD}
    volumes:
      - ./uploads:/var/www/wp-content/uploads
