# The stack of test/release/deploy-kills.test.ts. FAULT makes a bad version.
x-server: &server
  image: 127.0.0.1:5000/web:1
  environment:
    VERSION: ${VERSION}
    FAULT: ${FAULT}
  healthcheck:
    test: test "$$FAULT" != "$$(cat /role)-unhealthy" && wget -q -O /dev/null http://127.0.0.1/
    start_period: 1s
    start_interval: 200ms
    interval: 1s
    retries: 2
  entrypoint:
    - sh
    - -c
    - |
      echo "$$0" > /role
      [ "$$FAULT" != "$$0-crashes" ] || exit 3
      echo "version $$VERSION" > index.html
      if [ "$$FAULT" = "$$0-crashes-late" ]; then timeout 1.5 sh /serve.sh; exit 4; fi
      exec sh /serve.sh

x-update: &update
  parallelism: 2
  monitor: 1s

services:
  db:
    image: 127.0.0.1:5000/web:1
    healthcheck:
      test: wget -q -O /dev/null http://127.0.0.1/
      start_period: 30s
      start_interval: 200ms

  migrate:
    image: 127.0.0.1:5000/web:1
    command: [sh, -c, 'wget -q -O /dev/null http://db/ && sleep 0.5 && test "$$FAULT" != migration-fails']
    environment:
      VERSION: ${VERSION}
      FAULT: ${FAULT}
    depends_on:
      db: {condition: service_healthy}

  api:
    <<: *server
    command: api
    ports: ["8081:80"]
    depends_on:
      migrate: {condition: service_completed_successfully}
    deploy: {replicas: 2, update_config: *update}

  web:
    <<: *server
    command: web
    ports: ["8080:80"]
    configs: [settings]
    depends_on:
      api: {condition: service_healthy}
    deploy: {replicas: 3, update_config: *update}

  # Only this service crashes late: a task that crashes while it has requests loses them.
  worker:
    <<: *server
    command: worker
    depends_on:
      migrate: {condition: service_completed_successfully}
    deploy: {replicas: 3, update_config: *update}

configs:
  settings:
    content: version ${VERSION}
