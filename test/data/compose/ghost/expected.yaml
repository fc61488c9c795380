answers: {8012: ghost}
# MySQL may raise its priority.
exceptions: [capability=SYS_NICE]
running:
  ghost:
    - reach "$database__connection__host:3306"
    - test -z "${NODE_ENV+set}" && has /proc/mounts /var/lib/ghost/cache
  db:
    - has /run/secrets/db-root root-example
