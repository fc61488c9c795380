import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createNamespace, removeNamespace } from '#agent/core/linux/net/netns.ts';
import { runCommand } from '#deploy/local/lan.ts';
import { lanAddress } from '../../support/net/cluster.ts';
import type { ChangeCost } from './change-cost.ts';
import { GROUP, type GroupedPrograms } from './programs.ts';

/** Returns what it costs a node to add and remove tasks in a cluster with this many services. */
export async function changeCosts(programs: GroupedPrograms, services: number): Promise<ChangeCost[]> {
  const folder = mkdtempSync(join(tmpdir(), 'shoal-bench-change-'));
  const netns = join(folder, 'node');
  createNamespace(netns);
  try {
    const inside = ['nsenter', `--net=${netns}`] as const;
    await runCommand([...inside, 'ip', 'link', 'set', 'lo', 'up']);
    await runCommand([...inside, 'ip', 'link', 'add', 'eth0', 'up', 'type', 'veth']);
    await runCommand([...inside, 'ip', 'addr', 'add', `${lanAddress(1)}/24`, 'dev', 'eth0']);
    const script = join(import.meta.dirname, 'change-cost.ts');
    const args = [script, join(folder, 'state'), `${services}`, GROUP];
    return JSON.parse(await programs.run(netns, process.execPath, ...args)) as ChangeCost[];
  } finally {
    removeNamespace(netns);
    rmSync(folder, { recursive: true, force: true });
  }
}
