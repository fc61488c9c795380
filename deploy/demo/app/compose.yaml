name: demo

services:
  web:
    image: shoal-demo:${VERSION:-1}
    build:
      context: .
      args:
        VERSION: ${VERSION:-1}
    healthcheck:
      test: wget -q -O /dev/null http://127.0.0.1/
      start_period: 10s
      start_interval: 200ms
    deploy:
      labels:
        shoal.http.host: demo.localhost
      replicas: ${REPLICAS:-12}
      update_config:
        parallelism: 2
        monitor: 1s
