services:
  traefik:
    image: "traefik:v3.1"
    container_name: "traefik"
    security_opt:
      - no-new-privileges:true
    command:
      #- "--log.level=DEBUG"
      - "--api.insecure=true"
      - "--providers.docker=true"
      - "--entryPoints.web.address=:80"
    ports:
      - "80:80"
      - "8080:8080"
    volumes:
      - "${DOCKER_SOCKET:-/var/run/docker.sock}:/var/run/docker.sock:ro"
      - letsencrypt:/letsencrypt
    networks:
      - proxy

  whoami:
    image: "traefik/whoami"
    labels:
      - "traefik.enable=true"
      - "traefik.http.routers.whoami.rule=Host(`whoami.${DOMAIN:-localhost}`)"
    networks:
      - proxy

networks:
  proxy:
    external: true

volumes:
  letsencrypt:
    name: traefik-certificates
