# For the entrypoints.

# become USER FOLDER ARGUMENT…: as root, gives the folder to the user, and starts the entrypoint again as that user.
become() {
  [ "$(id -u)" = 0 ] || return 0
  chown -R "$1:" "$2"
  exec setpriv --reuid "$1" --regid "$(id -g "$1")" --init-groups "$0" "${@:3}"
}

is_empty() { [ -z "$(ls -A "$1")" ]; }

# With SLOW_FIRST_START, the first call lasts until the test removes /tmp/held. No outcome depends on the machine's speed.
take_long() {
  [ -n "${SLOW_FIRST_START:-}" ] || return 0
  unset SLOW_FIRST_START
  touch /tmp/held
  while [ -e /tmp/held ]; do sleep 0.5; done
}

# import_with COMMAND…: gives each of the user's files to the command as its input. The slow part follows the first file.
import_with() {
  for file in /docker-entrypoint-initdb.d/*; do
    [ ! -f "$file" ] || "$@" <"$file"
    take_long
  done
}
