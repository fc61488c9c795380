#!/bin/sh
# A database of numbers. It stores each in all its volumes, and syncs before it confirms. SECOND is "log", "uploads" or empty.
set -eu

start() {
  if [ ! -d /data/db ]; then
    mkdir -p /data/new
    echo 0 >/data/new/schema
    if [ -e /init/rows.sh ]; then sh /init/rows.sh; fi >/data/new/rows
    mv /data/new /data/db
  fi
  [ "$SECOND" != log ] || : >>/second/rows
  sync -f /data
  exec nc -ll -p 5000 -e "$0" answer
}

store() {
  echo "$1" >>/data/db/rows
  case $SECOND in
    log) echo "$1" >>/second/rows; sync /data/db/rows /second/rows ;;
    uploads) echo "$1" >"/second/$1"; sync /data/db/rows "/second/$1" /second ;;
    *) sync /data/db/rows ;;
  esac
}

list() {
  echo schema $(cat /data/db/schema)
  echo early $(cat /data/db/early 2>/dev/null)
  echo data $(cat /data/db/rows)
  case $SECOND in
    log) echo second $(cat /second/rows) ;;
    uploads) echo second $(ls /second | sort -n) ;;
  esac
}

answer() {
  while read -r verb number; do
    case $verb in
      write) store "$number" ;;
      read) list ;;
      use) [ "$number" -le "$(cat /data/db/schema)" ] || echo "$number" >/data/db/early ;;
      migrate) echo "$number" >/data/db/next; mv /data/db/next /data/db/schema; sync -f /data ;;
    esac
    echo ok
  done
}

migrate() {
  until echo "migrate $VERSION" | timeout 20 nc -w 3 db 5000 | grep -q ok; do sleep 1; done
}

# The application's code. The database notes it if the schema is too old for it.
use() {
  while sleep 1; do echo "use $VERSION" | timeout 5 nc -w 1 db 5000 >/dev/null 2>&1 || :; done
}

dump() {
  cat /data/db/schema /data/db/rows >/data/dump
}

# Like a dump of SQL, it takes a while, and adds to the rows that it finds. The init script has made row 0.
load() {
  until [ -d /data/db ]; do sleep 1; done
  sleep 3
  head -n1 /data/dump >/data/db/schema
  sed '1d; /^0$/d' /data/dump >>/data/db/rows
  sync -f /data
}

"$1"
