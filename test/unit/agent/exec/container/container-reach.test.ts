import test from 'ava';
import { ContainerReach } from '#agent/exec/container/container-reach.ts';
import type { TaskContext } from '#agent/exec/executor.ts';
import type { Reach } from '#proto/types/reach.ts';
import type { Mount, TaskSpec } from '#proto/types/specs.ts';
import { VirtualClock } from '#test/support/virtual-clock.ts';

function mounting(driver: NonNullable<Mount['volume']>['driver'] = {}): Partial<TaskSpec> {
  const mounts: Mount[] = [{ type: 'volume', source: 'data', target: '/data', volume: { driver } }];
  return { container: { image: 'web', mounts } };
}

function loggingTo(address: string): Partial<TaskSpec> {
  return { logDriver: { name: 'syslog', options: { 'syslog-address': address } } };
}

/** Returns what a task is told while it has this reach, and after all limits have been lifted. */
async function reasonsOf(task: Partial<TaskSpec>, first: Reach): Promise<(string | undefined)[]> {
  const clock = new VirtualClock();
  const context = { networks: [], revision: { task: { container: { image: 'web' }, ...task } } };
  const modules = { clock, containers: { setReach: async () => undefined }, container: () => undefined };
  const reach = new ContainerReach(context as unknown as TaskContext, modules);
  const reasons: (string | undefined)[] = [];
  reach.set(first);
  const waiting = reach.untilEnforceable(new AbortController().signal, (reason) => reasons.push(reason));
  reach.set({});
  await clock.advance(1_000);
  await waiting;
  return reasons.map((reason) => reason?.replace(/ leads out of this trial cluster.*/, ''));
}

test('reach: in a closed trial, a task waits if its node would connect to the outside for it', async (t) => {
  const volume = 'the volume at /data';
  const waysOut: [Partial<TaskSpec>, string][] = [
    [mounting({ options: { type: 'nfs', o: 'addr=192.0.2.1', device: ':/data' } }), volume],
    [mounting({ name: 'local', options: { type: 'cifs', device: '//192.0.2.1/data' } }), volume],
    [mounting({ name: 'rclone' }), volume],
    [loggingTo('tcp+tls://192.0.2.1:6514'), 'the log option syslog-address'],
  ];
  for (const [task, way] of waysOut) {
    t.deepEqual(await reasonsOf(task, { isClosed: true }), [way, undefined]);
    t.deepEqual(await reasonsOf(task, { nodePorts: [] }), []);
  }
});

test("reach: in a closed trial, a task starts with the node's own storage and log", async (t) => {
  for (const task of [
    mounting(),
    mounting({ options: { type: 'tmpfs', device: 'tmpfs' } }),
    mounting({ options: { type: 'none', o: 'bind', device: '/srv/data' } }),
    loggingTo('unixgram:///dev/log'),
  ])
    t.deepEqual(await reasonsOf(task, { isClosed: true }), []);
});
