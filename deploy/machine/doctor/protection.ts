import { spawnSync } from 'node:child_process';
import { hasAppArmor } from '#agent/core/linux/security/apparmor.ts';
import { callApi, type Transport } from '#proto/api/client.ts';
import { findProgram } from '#proto/base/find-program.ts';
import type { Finding } from '../../cli/findings/finding.ts';

/** Returns advice on AppArmor, on the tunnel, and on the firewall before the port for users. Nothing without a daemon. */
export async function findProtectionProblems(client: Transport): Promise<Finding[]> {
  const info = await callApi(client, 'GET /info').catch(() => undefined);
  if (info === undefined) return [];
  const isUnconfined = hasAppArmor() && !info.SecurityOptions?.includes('name=apparmor');
  const port = info.Swarm.ControlAvailable
    ? await callApi(client, 'GET /shoal/access/port').catch(() => undefined)
    : undefined;
  return [
    ...(isUnconfined ? [NO_PROFILE] : []),
    ...(port?.Enabled && port.Port ? checkFirewall(firewallRules(), port.Port) : []),
  ];
}

const NO_PROFILE: Finding = {
  level: 'warning',
  what: 'this machine has AppArmor, but containers get no profile',
  advice:
    'set "default-apparmor": true in /etc/shoal/daemon.json and restart the daemon; it applies to containers that start afterwards',
};

function firewallRules(): string {
  return (
    spawnSync(findProgram('nft') ?? 'nft', ['list', 'ruleset'], { encoding: 'utf8', maxBuffer: 1 << 28 })
      .stdout ?? ''
  );
}

/** A guess from the output of `nft list ruleset`: a machine cannot try its own firewall from outside. */
export function checkFirewall(rules: string, port: number): Finding[] {
  const denies = /hook input [^\n]*policy drop/.test(rules);
  if (!denies || new RegExp(`\\b${port}\\b`).test(rules)) return [];
  return [
    {
      level: 'warning',
      what: `the firewall denies by default and names no port ${port}: console, logins and CI may not reach this manager`,
      advice: `allow TCP port ${port}, such as with "ufw allow ${port}/tcp"`,
    },
  ];
}
