answers: {8123: home-assistant, 1883: mosquitto}
running:
  homeassistant:
    - touch /config/configuration.yaml && test -c /dev/kmsg
    - reach 127.0.0.1:1883
  mosquitto:
    - has /mosquitto/config/mosquitto.conf 'listener 1883'
