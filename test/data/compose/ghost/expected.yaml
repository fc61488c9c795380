answers: {8012: ghost}
running:
  ghost:
    - reach "$database__connection__host:3306"
    - test -z "${NODE_ENV+set}" && has /proc/mounts /var/lib/ghost/cache
  db:
    - has /run/secrets/db-root root-example
