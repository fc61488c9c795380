#!/bin/sh
# Behaves like the entrypoint of the official image, for the variables that it reads.
set -eu

from_file() {
  eval "file=\${$1_FILE:-}"
  [ -z "$file" ] || export "$1=$(cat "$file")"
  unset "$1_FILE"
}

sql() { psql -v ON_ERROR_STOP=1 --username "$POSTGRES_USER" --no-password --no-psqlrc "$@"; }

first_start() {
  method=${POSTGRES_HOST_AUTH_METHOD:-scram-sha-256}
  if [ -z "${POSTGRES_PASSWORD:-}" ] && [ "$method" != trust ]; then
    echo 'Error: Database is uninitialized and superuser password is not specified.' >&2
    exit 1
  fi
  echo "${POSTGRES_PASSWORD:-unused}" >/tmp/password
  # shellcheck disable=SC2086
  initdb --username="$POSTGRES_USER" --pwfile=/tmp/password --no-sync --no-locale --encoding=UTF8 \
    ${POSTGRES_INITDB_WALDIR:+--waldir=$POSTGRES_INITDB_WALDIR} ${POSTGRES_INITDB_ARGS:-}
  rm /tmp/password
  printf '\nhost all all all %s\n' "$method" >>"$PGDATA/pg_hba.conf"

  # The temporary server has the user's options, but no TCP port.
  shift
  options=
  for option; do options="$options '$option'"; done
  export PGPASSWORD="${POSTGRES_PASSWORD:-}"
  PGUSER=$POSTGRES_USER pg_ctl -w -t 300 -o "$options -c listen_addresses='' -p ${PGPORT:-5432}" start
  [ "$POSTGRES_DB" = postgres ] || sql -d postgres -c "CREATE DATABASE \"$POSTGRES_DB\""
  for file in /docker-entrypoint-initdb.d/*; do
    # shellcheck disable=SC1090
    case $file in
      *.sh) . "$file" ;;
      *.sql) sql -d "$POSTGRES_DB" -f "$file" ;;
    esac
  done
  pg_ctl -w -t 300 -m fast stop
  unset PGPASSWORD
}

case $1 in -*) set -- postgres "$@" ;; esac
[ "$1" = postgres ] || exec "$@"

for name in POSTGRES_USER POSTGRES_PASSWORD POSTGRES_DB; do from_file $name; done
export POSTGRES_USER="${POSTGRES_USER:-postgres}"
export POSTGRES_DB="${POSTGRES_DB:-$POSTGRES_USER}"

for directory in "$PGDATA" ${POSTGRES_INITDB_WALDIR:-}; do
  mkdir -p "$directory"
  chmod 700 "$directory" || true
  [ "$(id -u)" != 0 ] || find "$directory" ! -user postgres -exec chown postgres {} +
done
[ "$(id -u)" != 0 ] || exec /usr/bin/setpriv --reuid postgres --regid postgres --clear-groups "$0" "$@"

[ -s "$PGDATA/PG_VERSION" ] || first_start "$@"
exec "$@"
