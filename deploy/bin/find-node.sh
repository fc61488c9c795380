# Sets `node` to the Node 24 that was installed with the dependencies. npm may put it into the node_modules folder of any
# parent folder. Needs `here`, the folder of the program.
case $(uname -m) in aarch64 | arm64) arch=arm64 ;; *) arch=x64 ;; esac
folder=$here
while :; do
  node="$folder/node_modules/node-linux-$arch/bin/node"
  [ -x "$node" ] && break
  if [ -z "$folder" ]; then
    echo "${0##*/}: Node 24 is not installed: run deploy/setup in a checkout, or install the package again" >&2
    exit 1
  fi
  folder=${folder%/*}
done
