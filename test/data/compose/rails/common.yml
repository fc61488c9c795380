services:
  rails:
    image: blog-app
    build:
      context: .
      dockerfile: docker/Dockerfile
      target: production
    environment:
      RAILS_ENV: production
      RAILS_LOG_LEVEL: info
      DATABASE_URL: postgres://postgres@db:5432/blog
    secrets:
      - source: master_key
        target: /rails/config/master.key
