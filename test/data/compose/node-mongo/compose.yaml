include:
  - database/compose.yaml

services:
  frontend:
    build: ./frontend
    ports:
      - 8023:80
    depends_on:
      - api

  api:
    build:
      context: api
      args:
        - NODE_ENV=production
      secrets:
        - npm_token
    init: true
    user: node
    environment:
      MONGO_URL: mongodb://mongo:27017/todos
    secrets:
      - session_key
    depends_on:
      mongo:
        condition: service_healthy
    develop:
      watch:
        - action: rebuild
          path: api

secrets:
  session_key:
    environment: SESSION_KEY
  npm_token:
    file: ./npm_token.txt
