answers: {53: pihole, 8017: pihole}
# It adds capabilities.
exceptions: [capability=NET_ADMIN, capability=SYS_NICE]
running:
  pihole:
    - test "$(hostname)" = pihole && has /etc/resolv.conf lan
    - reach unbound:5335 && ip address | grep 172.28.53.
  unbound:
    - has /opt/unbound/etc/unbound/unbound.conf 5335
