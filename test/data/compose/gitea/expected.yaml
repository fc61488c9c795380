answers: {3003: gitea, 222: gitea}
running:
  server:
    - reach "$GITEA__database__HOST" && reach db:5432
    - test -f /etc/localtime
  db:
    - reach gitea:3000
