answers: {3001: uptime-kuma, 51821: wg-easy}
otherPorts: [51820]
# A VPN server routes packets.
exceptions: [capability=NET_ADMIN, sysctl=net.ipv4.conf.all.src_valid_mark, sysctl=net.ipv4.ip_forward]
running:
  uptime-kuma:
    - touch /tmp/a /app/data/a && ! touch /a
    - grep 'CapEff:.0*$' /proc/1/status && reach wg-easy:51821
  wg-easy:
    - test "$WG_HOST" = vpn.example.test && has /proc/sys/net/ipv4/conf/all/src_valid_mark 1
