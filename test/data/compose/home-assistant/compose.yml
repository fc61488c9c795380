services:
  homeassistant:
    container_name: homeassistant
    image: "registry.example.test/home-assistant/home-assistant:stable"
    volumes:
      - ${DATA_ROOT:-/opt}/homeassistant:/config
      - /etc/localtime:/etc/localtime:ro
    restart: unless-stopped
    privileged: true
    network_mode: host
    depends_on:
      - mosquitto

  mosquitto:
    image: eclipse-mosquitto:2
    restart: unless-stopped
    ports:
      - "1883:1883"
    configs:
      - source: mosquitto
        target: /mosquitto/config/mosquitto.conf
    volumes:
      - mosquitto:/mosquitto/data

configs:
  mosquitto:
    content: |
      listener ${MQTT_PORT:-1883}
      persistence true

volumes:
  mosquitto:
