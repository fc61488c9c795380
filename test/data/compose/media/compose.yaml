---
x-arr: &arr
  environment:
    - PUID=1000
    - PGID=1000
    - TZ=Europe/Berlin
  restart: unless-stopped

services:
  jellyfin:
    image: jellyfin/jellyfin
    container_name: jellyfin
    user: 1000:1000
    group_add:
      - "44"
    devices:
      - ${RENDER_DEVICE:-/dev/dri/renderD128}:/dev/dri/renderD128
    ports:
      - 8096:8096/tcp
      - 7359:7359/udp
    volumes:
      - jellyfin-config:/config
      - type: bind
        source: ${DATA_ROOT:?set the folder of your media}/media
        target: /media
        read_only: true
      - type: tmpfs
        target: /transcodes
        tmpfs:
          size: 64m
    restart: 'unless-stopped'
    extra_hosts:
      - 'host.docker.internal:host-gateway'
  sonarr:
    <<: *arr
    image: registry.example.test/linuxserver/sonarr:latest
    container_name: sonarr
    volumes:
      - sonarr-config:/config
      - ${DATA_ROOT}/media:/data
    ports:
      - 8989:8989
  radarr:
    <<: *arr
    image: registry.example.test/linuxserver/radarr:latest
    container_name: radarr
    volumes:
      - radarr-config:/config
      - ${DATA_ROOT}/media:/data
    ports:
      - 7878:7878

volumes:
  jellyfin-config:
  sonarr-config:
  radarr-config:
