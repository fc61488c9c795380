answers: {2283: immich-server}
# It uses a folder of the node.
exceptions: [bind=/srv/photos]
running:
  immich-server:
    - reach "$DB_HOSTNAME:5432" && reach immich-machine-learning:3003 && reach redis:6379
    - touch /usr/src/app/upload/photo
  immich-machine-learning: []
  redis: []
  database:
    - df -k /dev/shm | grep 131072
