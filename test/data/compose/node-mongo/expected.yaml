answers: {8023: nginx}
running:
  frontend:
    - has /usr/share/nginx/html/index.html Todos && reach api:3000
  api:
    - test "$NODE_ENV $(id -un)" = 'production node' && test -f server.js && test ! -e notes.md
    - has /run/secrets/session_key session-example && reach mongo:27017
  mongo:
    - has /docker-entrypoint-initdb.d/seed.js insertOne
