import type { Server } from '../connection/server.ts';
import type { HostFacts } from './host-facts.ts';
import type { DebFile } from './packages.ts';

/* The scripts that change a server. Each may run again, also while that of a killed client still runs. */

const FOLDER = '/var/cache/shoal/packages';
const LOCK = '/run/shoal-install.lock';
/** The installed package, as it was before the last upgrade. */
export const FORMER_PACKAGE = `${FOLDER}/former.deb`;

/** Without `--check`, whose output differs between GNU's coreutils and uutils. */
const CHECKSUM = '[ ! -f "$1" ] || sha256sum <"$1"';
const RECEIVE = `
  mkdir -p ${FOLDER}
  part=$(mktemp ${FOLDER}/part-XXXXXX)
  trap "rm -f $part" EXIT
  cat >"$part"
  sha256sum <"$part" | grep -q "^$2" || { echo "the upload has another checksum than the package" >&2; exit 1; }
  found=$(dpkg-deb --show --showformat "\\\${Package}_\\\${Version}_\\\${Architecture}.deb" "$part")
  [ "${FOLDER}/$found" = "$1" ] || { echo "the package is $found, although its name says otherwise" >&2; exit 1; }
  rm -f ${FOLDER}/shoal_*.deb
  chmod 644 "$part"
  mv "$part" "$1"`;

/** Returns the path of the package on the server. */
export async function upload(
  server: Server,
  { path, sha256, version, architecture }: DebFile,
): Promise<string> {
  const target = `${FOLDER}/shoal_${version}_${architecture}.deb`;
  const args = [target, sha256];
  const isPresent = (await server.run(CHECKSUM, { args })).startsWith(sha256);
  if (!isPresent) await server.run(RECEIVE, { args, inputFile: path });
  return target;
}

/** Runs `$1` with the other arguments in a unit of systemd, so that a lost connection does not interrupt dpkg. */
export const DETACHED = `
  log=$(mktemp)
  trap "rm -f $log" EXIT
  script=$(mktemp)
  printf "%s\\n" "rm -f $script; $1" >"$script"
  shift
  systemd-run --quiet --wait --collect -p StandardOutput=file:$log -p RuntimeMaxSec=30min -E DEBIAN_FRONTEND=noninteractive -E NEEDRESTART_SUSPEND=1 flock ${LOCK} sh "$script" "$@" ||
  { tail -n 12 "$log" >&2; exit 1; }`;

/** Waits for an installation that a killed client has left running. Its unit has a time limit. */
export async function awaitInstallation(server: Server): Promise<void> {
  await server.run(`flock ${LOCK} true`);
}

const SHOW_LOG = 'journalctl -q -t shoald -n 5 -o cat --no-pager';
const KEEP_SETTINGS = '--force-confold';
/** apt waits for the lock of dpkg, but not for that of its lists, which a new server holds during its first minutes. */
const APT_INSTALL = [
  `apt="apt-get -qy --no-remove -o DPkg::Lock::Timeout=900 -o Dpkg::Use-Pty=0 -o Dpkg::Options::=${KEEP_SETTINGS}"`,
  'for try in $(seq 24)',
  'do apt-get -q update && break',
  '$apt --download-only install "$@" && break',
  'sleep 5',
  'done',
  '$apt install "$@" && exit',
  `systemctl -q is-active shoal.service || ${SHOW_LOG}`,
  'exit 1',
].join('; ');

export async function aptInstall(server: Server, packages: readonly string[]): Promise<void> {
  await server.run(DETACHED, { args: [APT_INSTALL, ...packages] });
}

export async function writeSettings(server: Server, settings: string): Promise<void> {
  const script = `
    mkdir -p /etc/shoal
    printf "%s\\n" "$1" >/etc/shoal/daemon.json.new
    [ ! -e /etc/shoal/daemon.json ] || chmod --reference=/etc/shoal/daemon.json /etc/shoal/daemon.json.new
    mv /etc/shoal/daemon.json.new /etc/shoal/daemon.json`;
  await server.run(script, { args: [settings] });
}

/** Only adds rules, and never turns a firewall on, so the user cannot be locked out. */
export async function allowPorts(
  server: Server,
  firewall: Exclude<HostFacts['firewall'], ''>,
  ports: readonly string[],
): Promise<void> {
  if (firewall === 'iptables' || firewall === 'nftables') return await allowByDaemon(server, ports);
  const allow =
    firewall === 'ufw'
      ? 'ufw allow "$port" comment Shoal'
      : 'firewall-cmd --add-port "$port"; firewall-cmd --permanent --add-port "$port"';
  await server.run(`for port in "$@"; do ${allow}; done`, { args: ports });
}

/** Plain rules are loaded from a file that Shoal does not know, so the daemon adds its own after each boot and reload. */
async function allowByDaemon(server: Server, ports: readonly string[]): Promise<void> {
  const text = await server.run('cat /etc/shoal/daemon.json');
  const settings = JSON.parse(text || '{}') as { readonly 'allowed-ports'?: readonly string[] };
  const allowed = [...new Set([...(settings['allowed-ports'] ?? []), ...ports])];
  await writeSettings(server, JSON.stringify({ ...settings, 'allowed-ports': allowed }));
  await restartDaemon(server);
}

/** Starts the daemon anew, so that it has the current settings. */
export async function restartDaemon(server: Server): Promise<void> {
  await server.run(`
    systemctl reset-failed shoal.service shoal.socket 2>/dev/null || true
    systemctl -q enable --now shoal.socket
    systemctl -q enable shoal.service
    timeout 300 systemctl restart shoal.service || { echo "the daemon does not start:" >&2; ${SHOW_LOG} >&2; exit 1; }`);
}

export function daemonLog(server: Server): Promise<string> {
  return server.run(SHOW_LOG);
}

/** Makes a package of the installed files: the one that they came from may be gone. It contains daemon.json, so only root can read it. */
export async function keepInstalled(server: Server): Promise<void> {
  await server.run(`
    mkdir -p ${FOLDER}
    root=$(mktemp -d ${FOLDER}/former-XXXXXX)
    trap "rm -rf $root" EXIT
    chmod 755 "$root"
    dpkg-query -L shoal | grep "^/" | tar -c --no-recursion --ignore-failed-read -T - 2>/dev/null | tar -x -C "$root"
    mkdir -m 755 "$root/DEBIAN"
    dpkg-query -s shoal | sed "/^Status:/d; /^Config-Version:/d; /^Conffiles:/d; /^ [/]/d" >"$root/DEBIAN/control"
    for name in conffiles postinst prerm postrm; do
      [ ! -e /var/lib/dpkg/info/shoal.$name ] || cp -p /var/lib/dpkg/info/shoal.$name "$root/DEBIAN/$name"
    done
    umask 077
    dpkg-deb -Znone --build "$root" ${FORMER_PACKAGE}.new
    mv ${FORMER_PACKAGE}.new ${FORMER_PACKAGE}`);
}

export async function installFormer(server: Server): Promise<void> {
  const script = `systemctl stop shoal.socket shoal.service; dpkg ${KEEP_SETTINGS} --install ${FORMER_PACKAGE}`;
  await server.run(DETACHED, { args: [script] });
  await restartDaemon(server);
}

/** Lets the programs of a package check the settings and the machine, without installing it. Returns doctor's JSON. */
export function checkWith(server: Server, path: string): Promise<string> {
  const script = `
    root=$(mktemp -d ${FOLDER}/new-XXXXXX)
    trap "rm -rf $root" EXIT
    dpkg-deb -x "$1" "$root"
    "$root/usr/bin/shoald" --validate >/dev/null
    "$root/usr/bin/shoal" -H "unix://$root/no-daemon" doctor --json || true`;
  return server.run(script, { args: [path] });
}
