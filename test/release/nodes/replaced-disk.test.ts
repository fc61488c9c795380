import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { removeGroupIfEmpty } from '#agent/core/linux/cgroups/cgroup.ts';
import { readCgroupLayout } from '#agent/core/linux/cgroups/cgroup-layout.ts';
import { CONTROL_PORT, preferredDataRoot } from '#deploy/local/cluster.ts';
import { instanceOf } from '#deploy/node/data-root/instance.ts';
import { uniqueName } from '#test/support/unique-name.ts';
import { openLab } from '../../chaos/lab.ts';

test('a node whose usual cgroup is taken: gets another data root, and joins again after its disk is replaced', async (t) => {
  const [name, layout] = [uniqueName('x'), readCgroupLayout()];
  // A daemon that has not run a container yet has only the group of its supervisors.
  const taken = Object.entries({ m1: '.supervisors', w1: '' }).map(
    ([node, suffix]) => `/shoal/${instanceOf(preferredDataRoot(name, node))}${suffix}`,
  );
  t.teardown(() => {
    for (const group of [...taken, '/shoal']) removeGroupIfEmpty(layout, group);
  });
  for (const group of taken) mkdirSync(join(layout.roots[0] ?? '', group), { recursive: true });

  await using lab = await openLab({ managers: 1, workers: 1 }, name);
  await lab.server('w1').powerOff();
  await lab.server('w1').powerOn('empty');

  const token = await lab.cluster.docker('m1', 'swarm', 'join-token', '-q', 'worker');
  const manager = `${lab.cluster.node('m1').address}:${CONTROL_PORT}`;
  t.like(await lab.cluster.try('w1', 'swarm', 'join', '--token', token, manager), { code: 0, err: '' });
  for (const node of lab.local.nodes) t.not(node.dataRoot, preferredDataRoot(name, node.name));
});
