import { existsSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { refused } from '#proto/base/errors.ts';
import { requiresTunnel } from '#proto/types/wireguard.ts';
import { isNamespace } from '../core/linux/net/netns.ts';
import { overlaysInUse } from './plan/context.ts';
import { NetworkRecords } from './records.ts';

/* Releases 0.3.0 to 0.6.0 can encrypt a network without WireGuard. This release would cut such a network's containers off. */

/** Their daemons write this file among the records at each start. */
const MARK = 'esp.json';

/** Throws FAILED_PRECONDITION if such a daemon has left containers on an encrypted network, and WireGuard is not on. */
export function refuseFormerEncryption(recordsDir: string, netnsDir: string): void {
  if (!existsSync(join(recordsDir, MARK))) return;
  const { cluster, sandboxes } = new NetworkRecords(recordsDir).read();
  if (cluster === undefined || requiresTunnel(cluster.self.wireguard)) return;
  const running = sandboxes.filter(({ containerId }) => isNamespace(join(netnsDir, containerId)));
  const names = [...overlaysInUse(cluster, running).values()].flatMap(({ name, encryption }) =>
    encryption ? name : [],
  );
  if (names.length === 0) return;
  throw refused(
    `containers on this node use encrypted networks without WireGuard, and this release would cut them off: ${names.sort().join(', ')}. Nothing was changed. With Shoal 0.6.0 running on this node, run "shoal cluster encrypt" on a manager as "shoal upgrade plan" of this release describes, and then upgrade`,
  );
}

/** Notes that this release has taken the records over, so that its own restarts are never refused. */
export function forgetFormerEncryption(recordsDir: string): void {
  rmSync(join(recordsDir, MARK), { force: true });
}
