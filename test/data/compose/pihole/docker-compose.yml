services:
  pihole:
    container_name: pihole
    hostname: pihole
    image: pihole/pihole:latest
    ports:
      # DNS
      - "53:53/tcp"
      - "53:53/udp"
      # Web interface
      - "8017:80/tcp"
    environment:
      TZ: 'Europe/London'
      FTLCONF_dns_upstreams: 'unbound#5335'
    dns:
      - 127.0.0.1
    dns_search: lan
    volumes:
      - 'etc-pihole:/etc/pihole'
    cap_add:
      - NET_ADMIN
      - SYS_NICE
    restart: unless-stopped
    depends_on:
      - unbound

  unbound:
    image: mvance/unbound:latest
    configs:
      - source: unbound
        target: /opt/unbound/etc/unbound/unbound.conf
    restart: unless-stopped

configs:
  unbound:
    file: ./unbound.conf

networks:
  default:
    ipam:
      config:
        - subnet: 172.28.53.0/24

volumes:
  etc-pihole:
