import { callApi } from '#proto/api/client.ts';
import type { Server } from '../connection/server.ts';

/** What `cluster create`, `node add` and `upgrade apply` need to know of a server. */
export interface HostFacts {
  /** As the user has given it. */
  readonly name: string;
  readonly user: string;
  readonly hostname: string;
  /** `ID` and `VERSION_ID` of os-release(5). */
  readonly system: string;
  readonly kernel: string;
  /** In Debian's words; empty without apt and dpkg. */
  readonly architecture: string;
  readonly hasSystemd: boolean;
  /** How far its clock is ahead of this machine's, at least. */
  readonly clockAheadS: number;
  /** The IPv4 address for the other nodes; empty if it has none. */
  readonly address: string;
  readonly freeBytes: number;
  /** The version of the Debian package; empty if it is not installed completely. */
  readonly installed: string;
  /** Shoal is installed from the archive or by npm. */
  readonly hasOtherShoal: boolean;
  /** Such as `2377/tcp`. */
  readonly openPorts: readonly string[];
  readonly hasKernelWireguard: boolean;
  readonly hasAppArmor: boolean;
  readonly firewall: '' | 'ufw' | 'firewalld' | 'iptables' | 'nftables';
  /** The text of /etc/shoal/daemon.json; empty without it. */
  readonly settings: string;
  /** Absent if it is in no cluster. */
  readonly member?: { readonly nodeId: string; readonly state: string; readonly isManager: boolean };
}

/**
 * Changes nothing, but may load the module of WireGuard. The last firewall counts: ufw has a policy of iptables, and a rule that
 * rejects everything may come before ufw's chains.
 */
const SCRIPT = `
  . /etc/os-release
  echo "system=$ID \${VERSION_ID:-}"
  echo "hostname=$(uname -n)"
  echo "kernel=$(uname -r)"
  echo "time=$(date +%s)"
  ! command -v apt-get >/dev/null || echo "architecture=$(dpkg --print-architecture)"
  [ ! -d /run/systemd/system ] || echo systemd=yes
  echo "route=$(ip -4 route get 192.0.2.1 2>/dev/null | head -n 1)"
  echo "free=$(df -Pk /var/lib | tail -n 1)"
  echo "package=$(dpkg-query -W -f "\\\${db:Status-Status} \\\${Version}" shoal 2>/dev/null)"
  [ -d /usr/lib/shoal ] || ! command -v shoald >/dev/null || echo other=yes
  for kind in tcp udp; do
    echo "$kind=$(cat /proc/net/$kind /proc/net/\${kind}6 2>/dev/null | sed -n "s/^ *[0-9]*: [0-9A-F]*:\\([0-9A-F]*\\) 0*:0000 .*/\\1/p" | xargs)"
  done
  modprobe -q wireguard 2>/dev/null || true
  [ ! -d /sys/module/wireguard ] || echo wireguard=yes
  echo "apparmor=$(cat /sys/module/apparmor/parameters/enabled 2>/dev/null)"
  ! nft -s -t list ruleset 2>/dev/null | sed -n "/hook input/,/^.}/p" | grep -qE "policy drop|^[[:space:]]*(counter )?(drop|reject)" || echo firewall=nftables
  rules=$(iptables-nft-save -t filter 2>/dev/null || true; iptables-legacy-save 2>/dev/null || true)
  ! echo "$rules" | grep -q "^:INPUT DROP" || echo firewall=iptables
  ! grep -qs "^ENABLED=yes" /etc/ufw/ufw.conf || echo firewall=ufw
  ! echo "$rules" | grep -qE "^-A INPUT (-m comment --comment .* )?-j (DROP|REJECT)" || echo firewall=iptables
  ! systemctl -q is-active firewalld 2>/dev/null || echo firewall=firewalld
  echo "settings=$(cat /etc/shoal/daemon.json 2>/dev/null | base64 -w 0)"
  [ ! -s /var/lib/shoal/swarm/settings.json ] || echo member=yes`;

const ANSWER_MS_MAX = 30_000;

export async function readHostFacts(server: Server, address?: string): Promise<HostFacts> {
  const askedMs = Date.now();
  const lines = (await server.run(SCRIPT)).split('\n');
  const values = new Map(lines.map((line) => line.split(/=(.*)/, 2) as [string, string]));
  const value = (name: string): string => values.get(name) ?? '';
  const ports = (kind: string): string[] =>
    value(kind)
      .split(' ')
      .map((hex) => `${Number.parseInt(hex, 16)}/${kind}`);
  const reached = /^(?!127\.)[\d.]+$/.test(server.login.address)
    ? server.login.address
    : /src (\S+)/.exec(value('route'))?.[1];
  const installed = /^installed (.*)/.exec(value('package'))?.[1] ?? '';
  const clockAheadS = provenOffsetS(Number(value('time')), askedMs, Date.now());
  const member =
    value('package') || values.has('other') ? await membershipOf(server, values.has('member')) : undefined;
  return {
    ...{ name: server.name, user: server.login.user, clockAheadS, installed, ...(member && { member }) },
    ...{ hostname: value('hostname'), system: value('system').trim(), kernel: value('kernel') },
    architecture: value('architecture'),
    hasSystemd: values.has('systemd'),
    address: address ?? reached ?? '',
    freeBytes: Number(value('free').split(/\s+/)[3]) * 1_024,
    hasOtherShoal: values.has('other'),
    openPorts: [...ports('tcp'), ...ports('udp')],
    hasKernelWireguard: values.has('wireguard'),
    hasAppArmor: value('apparmor') === 'Y',
    firewall: value('firewall') as HostFacts['firewall'],
    settings: Buffer.from(value('settings'), 'base64').toString(),
  };
}

/** The server has read its clock at some time between question and answer, which can be minutes apart if it is busy. */
export function provenOffsetS(timeS: number, askedMs: number, answeredMs: number): number {
  const nearestMs = Math.min(Math.max(timeS * 1_000, askedMs), answeredMs);
  return timeS - Math.floor(nearestMs / 1_000);
}

/** A daemon that does not answer counts as a member if it has the files of one. */
async function membershipOf({ client }: Server, hasFiles: boolean): Promise<HostFacts['member']> {
  const info = await callApi(client, 'GET /info', { signal: AbortSignal.timeout(ANSWER_MS_MAX) }).catch(
    () => undefined,
  );
  if (info === undefined)
    return hasFiles ? { nodeId: '', state: 'without a running daemon', isManager: false } : undefined;
  const { NodeID: nodeId, LocalNodeState: state, ControlAvailable: isManager } = info.Swarm;
  return state === 'inactive' ? undefined : { nodeId, state, isManager };
}
