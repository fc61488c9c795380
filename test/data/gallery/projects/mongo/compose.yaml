x-member: &member
  image: mongo:${TAG}
  restart: always
  # Without the parameter, a member waits 15 seconds before it stops.
  command: --replSet rs0 --quiet --setParameter shutdownTimeoutMillisForSignaledShutdown=100
  healthcheck:
    test: [CMD, bash, -c, ': </dev/tcp/$$HOSTNAME/27017']
    interval: 2s
    retries: 90

services:
  first:
    <<: *member
    environment:
      MONGO_INITDB_DATABASE: shop
    volumes:
      - first:/data/db
      - ./init:/docker-entrypoint-initdb.d:ro

  second:
    <<: *member
    volumes:
      - second:/data/db

volumes:
  first:
  second:
