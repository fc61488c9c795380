answers: {8014: keycloak}
running:
  keycloak:
    - has /opt/keycloak/data/import/realm.json 'Büro ${realmName}'
    - test "$(hostname) $KC_HEALTH_ENABLED $JAVA_OPTS_APPEND" = 'auth true -Xms64m -Xmx512m'
    - cat /sys/fs/cgroup/memory.max /sys/fs/cgroup/memory/memory.limit_in_bytes | grep 805306368
  postgres: []
