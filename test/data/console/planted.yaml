name: planted

services:
  web:
    image: planted:1
    build: .
    command: web
    configs: [page]
    environment:
      NOTE: ${NOTE}
      FAULT: ${FAULT:-}
    deploy:
      labels:
        note: ${LABEL}
      update_config: { monitor: 1s }

configs:
  page:
    content: ${PAGE}
