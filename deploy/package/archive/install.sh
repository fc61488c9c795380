#!/bin/sh
# Installs Shoal from this folder, on any distribution. Says each step before it takes it.
#   ./install.sh            installs, or upgrades: containers keep running
#   ./install.sh --remove   undoes it; asks before it deletes data
set -eu

program=/opt/shoal
data=/var/lib/shoal
units=/etc/systemd/system
sysctl_file=/etc/sysctl.d/90-shoal.conf
from=$(cd "$(dirname "$0")" && pwd)

say() { printf '%s\n' "$*"; }
fail() { printf 'install.sh: %s\n' "$*" >&2; exit 1; }

# Whether systemd manages this machine.
has_systemd() { [ -d /run/systemd/system ]; }

# Whether a program is missing, or only a reduced one of busybox.
is_missing() {
  found=$(command -v "$1") || return 0
  # The shell of busybox has programs without a path.
  case $found in /*) ;; *) return 0 ;; esac
  case $(readlink -f "$found") in "$program"/* | */busybox*) return 0 ;; *) return 1 ;; esac
}

# Whether a program is an nft before 1.0.2. The daemon takes crun and conmon from $program by itself.
is_too_old() {
  [ "$1" = nft ] || return 1
  case $(nft --version) in 'nftables v0.'* | 'nftables v1.0.'[01]' '*) return 0 ;; *) return 1 ;; esac
}

link() {
  mkdir -p "$(dirname "$2")"
  ln -sfn "$1" "$2"
}

install_program() {
  say "Copying the program to $program"
  rm -rf "$program.new" "$program.old"
  # HAProxy runs without root, and must reach its program and libraries whatever the umask is.
  (umask 022 && mkdir -p "$program.new")
  cp -R "$from/program/." "$program.new/"
  cp "$0" "$program.new/install.sh"
  chmod -R a+rX "$program.new/linux"
  # Running containers keep the files that they have open.
  [ ! -e "$program" ] || mv "$program" "$program.old"
  mv "$program.new" "$program"
  rm -rf "$program.old"
}

install_links() {
  say 'Linking shoal and shoald into /usr/local/bin, with their manual and completion in /usr/local/share'
  for name in shoal shoald; do link "$program/deploy/bin/$name" "/usr/local/bin/$name"; done
  (cd "$program/share" && find . -type f -o -type l) | while read -r path; do
    link "$program/share/${path#./}" "/usr/local/share/${path#./}"
  done
  for path in "$program"/linux/bin/*; do
    name=${path##*/}
    # The daemon finds it in $program. A link would hide the program of a package that is installed later.
    [ "$name" != haproxy ] || continue
    if is_missing "$name"; then
      say "Linking $name into /usr/local/bin, because this machine has none"
      link "$path" "/usr/local/bin/$name"
    elif is_too_old "$name" && [ ! -e "/usr/local/sbin/$name" ] && [ ! -e "/usr/local/bin/$name" ]; then
      say "Linking $name into /usr/local/bin, because that of this machine is too old"
      link "$path" "/usr/local/bin/$name"
    fi
  done
  # The daemon looks for the init of containers only here.
  if [ ! -e /usr/bin/catatonit ]; then link "$program/linux/bin/catatonit" /usr/bin/catatonit; fi
}

install_settings() {
  if ! grep -qs '^shoal:' /etc/group; then
    say 'Adding the group shoal, whose members may use the socket'
    groupadd --system shoal 2>/dev/null || addgroup -S shoal 2>/dev/null ||
      say 'This machine has no groupadd and no addgroup: only root may use the socket'
  fi
  [ ! -e /etc/shoal/daemon.json ] || return 0
  say 'Writing /etc/shoal/daemon.json, without settings'
  mkdir -p /etc/shoal
  cp "$from/daemon.json" /etc/shoal/daemon.json
}

start() {
  if ! has_systemd; then
    say 'Installed. This machine has no systemd; start the daemon with: shoald --group shoal'
    return 0
  fi
  say "Writing $sysctl_file, so that udev keeps the settings of Shoal's network devices"
  mkdir -p "${sysctl_file%/*}"
  cp "$from/90-shoal.conf" "$sysctl_file"
  say "Adding shoal.service, shoal-shutdown.service and shoal.socket to $units, and starting them"
  cp "$from/shoal.service" "$from/shoal-shutdown.service" "$from/shoal.socket" "$units/"
  systemctl daemon-reload
  systemctl enable --quiet shoal.socket shoal.service
  systemctl restart shoal.service
  say 'Installed. Try: shoal doctor'
}

stop() {
  if has_systemd && [ -e "$units/shoal.service" ]; then
    say 'Stopping shoal.service'
    systemctl disable --quiet --now shoal.socket shoal.service || true
    systemctl stop shoal-shutdown.service 2>/dev/null || true
    rm -f "$units/shoal.service" "$units/shoal-shutdown.service" "$units/shoal.socket" "$sysctl_file"
    systemctl daemon-reload
  fi
}

# Without a terminal, the answer is no.
remove_data() {
  answer=
  if [ -t 0 ]; then
    printf 'End all containers, and delete images, volumes, cluster state and settings? [y/N] '
    read -r answer
  fi
  case $answer in
    y | Y | yes)
      "$program/deploy/bin/shoald" --remove-everything --yes
      rm -f /etc/shoal/daemon.json
      rmdir /etc/shoal 2>/dev/null || true
      groupdel shoal 2>/dev/null || delgroup shoal 2>/dev/null || true
      ;;
    *)
      ! grep -qsE " ($data/|/run/shoal/netns/[0-9a-f]{64} )" /proc/mounts || fail "containers still run and need $program: end them first, with shoald --remove-everything"
      say "Keeping $data, /etc/shoal and the group shoal"
      ;;
  esac
}

remove_program() {
  say "Removing $program and the links to it"
  for folder in /usr/local/bin /usr/local/share /usr/bin/catatonit; do
    [ -e "$folder" ] || continue
    find "$folder" -type l | while read -r path; do
      case $(readlink "$path") in "$program"/*) rm -f "$path" ;; esac
    done
  done
  rm -rf "$program"
  say Removed.
}

[ "$(id -u)" = 0 ] || fail 'run this as root'
case ${1:-} in
  '')
    [ -d "$from/program" ] || fail "the program is not beside this script: run the install.sh of the unpacked archive"
    [ ! -e /usr/lib/shoal ] || fail 'the Debian package of Shoal is installed: remove it first, with apt remove shoal'
    install_program
    install_links
    install_settings
    start
    ;;
  --remove)
    [ -e "$program" ] || fail "Shoal is not installed in $program"
    stop
    remove_data
    remove_program
    ;;
  *) fail "unknown option $1: expected --remove or nothing" ;;
esac
