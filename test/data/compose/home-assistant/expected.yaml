answers: {8123: home-assistant, 1883: mosquitto}
# It asks for the whole node.
exceptions: [bind=/srv/homeassistant, network=host, privileged]
running:
  homeassistant:
    - touch /config/configuration.yaml && test -c /dev/kmsg
    - reach 127.0.0.1:1883
  mosquitto:
    - has /mosquitto/config/mosquitto.conf 'listener 1883'
