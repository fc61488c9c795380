answers: {80: caddy, 443: caddy}
running:
  vaultwarden:
    - test "$ADMIN_TOKEN" = '$argon2id$v=19$m=65540,t=3,p=4$ZXhhbXBsZQ'
  caddy:
    - has /etc/caddy/Caddyfile '{$DOMAIN}' && reach vaultwarden:80
