name: ops

services:
  agent:
    image: ops:1.2
    build: .
    command: agent
    deploy:
      mode: global
  probe:
    image: ops:1.2
    build: .
    command: probe
    environment:
      INGRESS: ${INGRESS}
    deploy:
      placement:
        constraints: [node.hostname == w1]
