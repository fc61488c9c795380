services:
  mongo:
    image: mongo:7
    restart: always
    volumes:
      - mongo:/data/db
      - ./seed.js:/docker-entrypoint-initdb.d/seed.js:ro
    healthcheck:
      test: echo 'db.runCommand("ping").ok' | mongosh --quiet
      interval: 2s

volumes:
  mongo:
