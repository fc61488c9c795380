services:
  db:
    restart: always
    image: postgres:16-alpine
    shm_size: 256mb
    networks:
      - internal_network
    healthcheck:
      test: ['CMD', 'pg_isready', '-U', 'postgres']
      interval: 5s
    volumes:
      - postgres:/var/lib/postgresql/data
    environment:
      - 'POSTGRES_HOST_AUTH_METHOD=trust'

  redis:
    restart: always
    image: redis:7-alpine
    networks:
      - internal_network

  web:
    # build: .
    image: registry.example.test/mastodon/mastodon:v4.3
    restart: always
    env_file: .env.production
    command: bundle exec puma -C config/puma.rb
    networks:
      - external_network
      - internal_network
    ports:
      - '127.0.0.1:3022:3000'
    depends_on:
      - db
      - redis
    volumes:
      - system:/mastodon/public/system

  streaming:
    image: registry.example.test/mastodon/mastodon-streaming:v4.3
    restart: always
    env_file: .env.production
    command: node ./streaming/index.js
    networks:
      - external_network
      - internal_network
    depends_on:
      - db
      - redis

  sidekiq:
    image: registry.example.test/mastodon/mastodon:v4.3
    restart: always
    env_file: .env.production
    command: bundle exec sidekiq
    networks:
      - external_network
      - internal_network
    volumes:
      - system:/mastodon/public/system

networks:
  external_network:
  internal_network:
    internal: true

volumes:
  postgres:
  system:
