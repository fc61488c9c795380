services:
  cpu: {}

  quicksync:
    devices:
      - /dev/dri:/dev/dri
