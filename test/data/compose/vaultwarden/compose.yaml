services:
  vaultwarden:
    image: vaultwarden/server:latest
    container_name: vaultwarden
    restart: always
    environment:
      DOMAIN: "https://vault.example.test"  # with https
      SIGNUPS_ALLOWED: "false"
      ADMIN_TOKEN: $$argon2id$$v=19$$m=65540,t=3,p=4$$ZXhhbXBsZQ
    volumes:
      - vw-data:/data

  caddy:
    image: caddy:2
    container_name: caddy
    restart: always
    ports:
      - 80:80  # for the ACME challenge
      - 443:443
      - 443:443/udp # for HTTP/3
    volumes:
      - ./Caddyfile:/etc/caddy/Caddyfile:ro
      - caddy-data:/data
    environment:
      DOMAIN: "https://vault.example.test"

volumes:
  vw-data:
  caddy-data:
