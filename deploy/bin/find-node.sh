# Sets `node` to a Node 26, and `folder` to the folder with the modules. Needs `here`, the folder of the program.

# Finds the Node of the dependencies, which npm may put into the node_modules of any parent folder.
find_own_node() {
  machine=$(uname -m)
  case $machine in aarch64 | arm64) arch=arm64 ;; *) arch=x64 ;; esac
  folder=$here
  until node="$folder/node_modules/node-linux-$arch/bin/node" && [ -x "$node" ]; do
    [ -n "$folder" ] || return 1
    folder=${folder%/*}
  done
  # It needs glibc and libatomic, and npm installs it on systems without them too.
  [ -e "/usr/lib/$machine-linux-gnu/libatomic.so.1" ] || own_failure=$("$node" --version 2>&1)
}

# `shoal install` leaves a link to its Node, which still holds where a version manager selects an older one.
find_other_node() {
  folder=$here/../..
  for node in "$here/node" node; do
    version=$("$node" --version 2>/dev/null) || continue
    case $version in v?.* | v1?.* | v2[0-5].*) ;; *) return 0 ;; esac
  done
  return 1
}

if ! find_own_node && ! find_other_node; then
  remedy="run \"$here/shoal install\", which fetches it on Linux"
  [ -z "${own_failure:-}" ] || remedy="what Shoal's own Node needs: glibc and libatomic (apt install libatomic1). $own_failure"
  echo "${0##*/}: needs Node 26 or later, found ${version:-none}: install a newer Node, or $remedy" >&2
  exit 1
fi
