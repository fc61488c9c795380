#!/bin/sh
# Stands in for the programs of the sample stacks. The argument chooses one.
trap 'exit 0' TERM
pause() { sleep "$1" & wait $!; }
log() { echo "{\"level\":\"$1\",\"msg\":\"$2\"${3:+,$3}}"; }

if [ -n "$FAULT" ]; then
  log info 'reading the configuration'
  echo "cannot start: $FAULT" >&2
  exit 1
fi

case $1 in
  web)
    mkdir -p /www/api
    for page in index.html cart api/orders; do echo "version $VERSION" > /www/$page; done
    httpd -p 80 -h /www
    log info listening "\"port\":80,\"version\":\"$VERSION\""
    while pause 7; do log info 'order placed' "\"order\":$RANDOM,\"ms\":$((RANDOM % 90 + 8))"; done ;;
  worker)
    while pause 5; do
      log info 'mail sent' "\"order\":$RANDOM"
      [ $((RANDOM % 6)) != 0 ] || log warn 'the mail server is slow' "\"ms\":$((RANDOM % 900 + 1000))" >&2
    done ;;
  db)
    dd if=/dev/urandom of=/data/tables bs=1M count=6 2> /dev/null
    echo 'ready to accept connections'
    while pause 60; do echo 'checkpoint complete'; done ;;
  job)
    log info "$2" ;;
  probe)
    while pause 2; do
      for path in '' cart api/orders $([ $((RANDOM % 9)) = 0 ] && echo missing); do
        timeout 2 wget -q -O /dev/null --header 'Host: shop.localhost' "http://$INGRESS/$path" 2> /dev/null
      done
    done ;;
  *)
    while pause 3600; do :; done ;;
esac
