answers: {80: traefik, 8080: traefik}
running:
  traefik:
    - test -S /var/run/docker.sock && reach whoami:80
    - grep 'NoNewPrivs:.1' /proc/1/status
  whoami: []
