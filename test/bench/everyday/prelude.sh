# Read by each script of the benchmark `everyday`. Each side has its own working directory, and these variables:
#   SIDE             shoal or peer
#   N, USUAL         the size of this turn, and the usual one
#   IN               the directory with the group's input
#   TURN             a number that no other turn has
#   IMAGE            busybox, with /bin/obedient, which waits for its stop signal
#   REGISTRY         a registry that the manager reaches
#   MANAGER, WORKER  the addresses of the sockets; the peer has only one
set -eEuo pipefail
shopt -s inherit_errexit
trap 'echo "failed: $BASH_COMMAND" >&2' ERR

ours() { [ "$SIDE" = shoal ]; }
worker() { docker -H "$WORKER" "$@"; }
# get PATH [OPTION…]: a request as the console sends it.
get() { curl --config curlrc "$API$1" "${@:2}"; }
# keep NAME VALUE: sets a variable for all later scripts of the group.
keep() { printf '%s=%q\n' "$1" "$2" >>group.sh; . ./group.sh; }
# each COUNT COMMAND…: runs the command for each number, which replaces {}.
each() { seq "$1" | xargs -P 4 -I {} "${@:2}"; }
# await SCRIPT: repeats it until it succeeds, for at most two minutes.
await() {
  local end=$((SECONDS + 120))
  until eval "$1" 2>awaited; do
    if ((SECONDS > end)); then echo "waited in vain for: $1: $(tail -n 1 awaited)" >&2; return 1; fi
    sleep 0.2
  done
}

is() { [ "$1" = "$2" ] || { echo "expected $2, found $1" >&2; return 1; }; }
# The next three check the output of the timed command.
lines() { is "$(wc -l <out)" "$1"; }
has() { grep -qE -- "$1" out; }
# names PATTERN COUNT: so many different texts match.
names() { is "$(grep -aoE -- "$1" out | sort -u | wc -l)" "$2"; }

# running [OPTION…]: counts the running containers of all nodes.
running() { for host in $(hosts); do docker -H "$host" ps -q "$@"; done | wc -l; }
hosts() { printf '%s\n' "$MANAGER" "$WORKER" | uniq; }

# start_task SCRIPT [OPTION…]: starts the service app on the worker; TASK is its container, which has the input at /in.
start_task() {
  local role=manager
  if ours; then role=worker; fi
  docker service create -d --no-resolve-image --name app --constraint "node.role==$role" \
    --mount "type=bind,src=$IN,dst=/in,ro" "${@:2}" "$IMAGE" sh -c "$1; : >/ready; exec obedient"
  await '[ -n "$(worker ps -q -f name=app)" ]'
  keep TASK "$(worker ps -q --no-trunc -f name=app)"
  await 'inside test -e /ready'
}
inside() { worker exec "$TASK" busybox "$@"; }

# Removes all objects, and imports the image.
reset() {
  if ours; then shoal stack ls -q | xargs -r -n 1 shoal stack rm -y; fi
  docker service ls -q | xargs -r docker service rm
  await 'is "$(running -a -f label=com.docker.swarm.task.id)" 0'
  for host in $(hosts); do docker -H "$host" ps -aq | xargs -r docker -H "$host" rm -f; done
  if ours; then await 'shoal volume ls -q | xargs -r shoal volume rm -y'; fi
  for kind in config secret; do docker $kind ls -q | xargs -r docker $kind rm; done
  for host in $(hosts); do
    docker -H "$host" system prune -af
    docker -H "$host" volume prune -af
  done
  docker import - "$IMAGE" <"$ROOT_ARCHIVE"
  # A second import would have another digest, and the worker would fetch the manager's image during a row.
  if ours; then docker save "$IMAGE" | worker load; fi
}

. ./group.sh
