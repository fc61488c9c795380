answers: {80: traefik, 8080: traefik}
# The daemon's socket is root; the label shoal.api needs no exception.
exceptions: ['bind=/nonexistent/docker.sock:ro']
running:
  traefik:
    - test -S /var/run/docker.sock && reach whoami:80
    - grep 'NoNewPrivs:.1' /proc/1/status
  whoami: []
