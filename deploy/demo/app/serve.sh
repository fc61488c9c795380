#!/bin/sh
if [ "$VERSION" = broken ]; then
  echo 'cannot start: the setting DATABASE_URL is missing' >&2
  exit 1
fi
# The task has no connections left when it gets SIGTERM, so it exits at once.
trap 'kill $server; exit 0' TERM
httpd -f -p 80 -h /www &
server=$!
wait $server
