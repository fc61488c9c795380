#!/bin/sh
# PostgreSQL, behind the same requests as database.sh. psql succeeds only after the commit.
set -eu

sql() { psql -h 127.0.0.1 -U postgres -XqAt -v ON_ERROR_STOP=1 "$@" </dev/null 2>/dev/null; }

start() {
  echo 'CREATE TABLE rows (id serial, number integer)' >/docker-entrypoint-initdb.d/rows.sql
  nc -ll -p 5000 -e sh "$0" answer &
  exec docker-entrypoint.sh postgres -c shared_buffers=16MB -c max_wal_size=8MB -c min_wal_size=2MB
}

answer() {
  while read -r verb number; do
    case $verb in
      # The second statement ends a segment of the log now and then.
      write) sql -c "INSERT INTO rows (number) VALUES ($number); SELECT pg_switch_wal() WHERE $number % 20 = 0" >/dev/null ;;
      read) sql -c "SELECT concat_ws(' ', 'data', string_agg(number::text, ' ' ORDER BY id)) FROM rows" ;;
    esac
    echo ok
  done
}

"$1"
