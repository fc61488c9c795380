services:
  app:
    build:
      context: .
      dockerfile_inline: |
        FROM php:8.3-fpm-alpine
        COPY artisan /var/www/
        CMD ["php-fpm"]
    working_dir: /var/www
    environment:
      APP_ENV: local
      DB_HOST: mysql
    tmpfs:
      - /var/www/storage/framework/cache:mode=1777,size=16m
    networks:
      - laravel

  queue:
    extends: app
    command: php artisan queue:work --tries=3
    profiles: ["workers"]

  artisan:
    extends: app
    entrypoint: ["php", "artisan"]
    profiles: ["tools"]

  nginx:
    image: nginx:alpine
    ports:
      - "80:80"
    volumes:
      - ./docker/nginx.conf:/etc/nginx/conf.d/default.conf:cached
    networks:
      - laravel

  mysql:
    image: mysql:8.0
    ports:
      - "3306:3306"
    volumes:
      - mysql:/var/lib/mysql
    networks:
      - laravel

networks:
  laravel:
    driver: bridge

volumes:
  mysql:
