services:
  primary:
    image: mariadb:${TAG}
    restart: always
    command: --log-bin --server-id=1
    environment: &database
      MARIADB_DATABASE: shop
      MARIADB_USER: shop
      MARIADB_PASSWORD: ${DB_PASSWORD}
    volumes:
      - primary:/var/lib/mysql
      - ./init:/docker-entrypoint-initdb.d
    healthcheck:
      test: mariadb-admin ping -h 127.0.0.1
      interval: 2s
      retries: 90

  # It has no health check, and only the volume that its image declares.
  replica:
    image: mariadb:${TAG}
    restart: always
    command: --server-id=2 --read-only --slave-net-timeout=5
    environment:
      <<: *database
      MARIADB_MASTER_HOST: primary
    depends_on:
      primary:
        condition: service_healthy

volumes:
  primary:
