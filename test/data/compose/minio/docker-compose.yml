version: '3.7'

services:
  minio:
    image: minio/minio
    command: server --console-address ":9001" /data
    ports:
      - "9000-9001:9000-9001"
    environment:
      MINIO_ROOT_USER: minio
      MINIO_ROOT_PASSWORD: minio-example
    healthcheck:
      test: ["CMD", "mc", "ready", "local"]
      interval: 5s
      timeout: 5s
      retries: 5
    volumes:
      - data:/data

  # Runs once and exits
  createbuckets:
    image: minio/mc
    restart: "no"
    depends_on:
      minio:
        condition: service_healthy
    entrypoint: >
      /bin/sh -c "
      wget -q -O - http://minio:9000 || exit 1;
      /usr/bin/mc mb --ignore-existing local/uploads;
      exit 0;
      "

volumes:
  data:
