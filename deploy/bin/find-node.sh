# Sets `node` to a Node 24, and `folder` to the folder with the modules. Needs `here`, the folder of the program.

# Finds the Node of the dependencies, which npm may put into the node_modules of any parent folder.
find_own_node() {
  case $(uname -m) in aarch64 | arm64) arch=arm64 ;; *) arch=x64 ;; esac
  folder=$here
  until node="$folder/node_modules/node-linux-$arch/bin/node" && [ -x "$node" ]; do
    [ -n "$folder" ] || return 1
    folder=${folder%/*}
  done
  # It needs glibc, and npm installs it on systems with musl too.
  [ -e /etc/ld.so.cache ] || "$node" --version >/dev/null 2>&1
}

# `shoal install` leaves a link to its Node, which still holds where a version manager selects an older one.
find_other_node() {
  folder=$here/../..
  for node in "$here/node" node; do
    version=$("$node" --version 2>/dev/null) || continue
    case $version in v?.* | v1?.* | v2[0-3].* | v24.?.* | v24.1[01].*) ;; *) return 0 ;; esac
  done
  return 1
}

if ! find_own_node && ! find_other_node; then
  echo "${0##*/}: needs Node 24.12 or later, found ${version:-none}: install a newer Node, or run \"$here/shoal install\", which fetches it on Linux" >&2
  exit 1
fi
