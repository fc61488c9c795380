answers: {8096: jellyfin, 8989: sonarr, 7878: radarr}
otherPorts: [7359]
# It uses a folder and the graphics card of the node.
exceptions: [bind=/srv/media, 'bind=/srv/media:ro', device=/dev/null]
running:
  sonarr:
    - echo episode > /data/new && reach jellyfin:8096
  radarr:
    - test "$TZ" = Europe/Berlin
  jellyfin:
    - has /media/new episode && has /proc/mounts '/transcodes tmpfs'
    - test -c /dev/dri/renderD128 && id -G | grep -w 44
    - has /etc/hosts host.docker.internal
