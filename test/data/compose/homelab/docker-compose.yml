# Saved on Windows, with CRLF.
version: "3.3"
services:
  uptime-kuma:
    image: louislam/uptime-kuma:1
    container_name: uptime-kuma
    read_only: true
    tmpfs: /tmp
    cap_drop: [ALL]
    security_opt: ["no-new-privileges=true"]
    volumes:
      - uptime-kuma:/app/data
    ports:
      - 3001:3001  # <Host Port>:<Container Port>
    labels:
      com.centurylinklabs.watchtower.enable: true
    restart: always

  wg-easy:
    image: registry.example.test/wg-easy/wg-easy:14
    container_name: wg-easy
    env_file: wg.env
    volumes:
      - etc_wireguard:/etc/wireguard
    ports:
      - "51820:51820/udp"
      - "51821:51821/tcp"
    restart: unless-stopped
    cap_add:
      - NET_ADMIN
    sysctls:
      - net.ipv4.ip_forward=1
      - net.ipv4.conf.all.src_valid_mark=1

volumes:
  uptime-kuma:
  etc_wireguard:
