import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'ava';
import type { SandboxRequest } from '#agent/core/networks/node-network.ts';
import { LinuxNodeNetwork } from '#agent/net/linux-node-network.ts';
import { instanceNames } from '#agent/net/plan/names.ts';
import { KERNEL_FEATURES } from '#agent/net/plan/state/kernel-features.ts';
import { NetworkRecords } from '#agent/net/records.ts';
import { DesiredNetworkState } from '#agent/net/wanted.ts';
import { Conditions } from '#proto/base/conditions.ts';
import { nullLog } from '#proto/base/log.ts';
import { seededRandom } from '#proto/base/random.ts';
import { Cluster, NETWORK } from '#test/support/net/cluster.ts';
import { FakeMachine } from '#test/support/net/fake-machine.ts';
import { BRIDGE, idOf } from '#test/support/net/plan-input.ts';
import { VirtualClock } from '#test/support/virtual-clock.ts';
import { waitFor } from '#test/support/wait-for.ts';

/* Failures, concurrent calls and restarts, with a fake machine. The integration tests use the real kernel. */

let dataPathAddr: string | undefined = '10.90.0.1';

interface Bench extends Disposable {
  readonly clock: VirtualClock;
  readonly machine: FakeMachine;
  readonly network: LinuxNodeNetwork;
  /** Returns the node's conditions after the repairs of some seconds. */
  conditions(): Promise<string>;
  /** Opens the network again on the state that the first instance left. */
  restarted(): LinuxNodeNetwork;
}

function bench(): Bench {
  const directory = mkdtempSync(join(tmpdir(), 'shoal-test-node-network-'));
  const machine = new FakeMachine();
  const clock = new VirtualClock();
  const conditions = new Conditions({ log: nullLog });
  const open = (): LinuxNodeNetwork =>
    new LinuxNodeNetwork(
      {
        names: instanceNames(''),
        netnsDir: join(directory, 'netns'),
        dynamicPorts: [40_000, 50_000],
        bridgeNetfilter: 'off',
      },
      {
        clock: Object.assign(clock, { sleep: () => Promise.resolve() }),
        log: nullLog,
        random: seededRandom(1),
        machine,
        conditions,
        wanted: new DesiredNetworkState(new NetworkRecords(join(directory, 'net'))),
        dataPathAddr: () => dataPathAddr,
      },
    );
  const network = open();
  return {
    clock,
    machine,
    network,
    conditions: async () => {
      await clock.advance(10_000);
      await network.repair();
      return conditions
        .list()
        .map(({ message }) => message)
        .join('\n');
    },
    restarted: open,
    [Symbol.dispose]: () => rmSync(directory, { recursive: true }),
  };
}

function clusterWith(services: readonly string[]): Cluster {
  const cluster = new Cluster([1, 2]);
  for (const [i, id] of services.entries())
    cluster.service(id, `10.0.1.${200 + i}`, [{ publishedPort: 8080 + i }]);
  return cluster;
}

function requestOf(letter: string, more: Partial<SandboxRequest> = {}): SandboxRequest {
  return {
    containerId: idOf(letter),
    names: [letter],
    attachments: [{ networkId: NETWORK.id, address: '10.0.1.5', aliases: [] }],
    ports: [],
    mesh: true,
    ...more,
  };
}

test('failed change: repeated after reading the kernel state, without an error for the caller', async (t) => {
  using b = bench();
  let failures = 0;
  b.machine.fault = (command) => (command.includes('shoal-mesh') && failures++ < 1 ? 'busy' : undefined);
  await b.network.applyCluster(clusterWith(['web']).stateFor(1));
  t.is(b.machine.said.filter((command) => command.includes('link add shoal-mesh')).length, 2);
});

test('permanent failure: the caller gets the error, and the next call tries again', async (t) => {
  using b = bench();
  b.machine.fault = (command) => (command.includes('load') ? 'no such thing' : undefined);
  await t.throwsAsync(b.network.applyCluster(clusterWith(['web']).stateFor(1)), {
    message: /cannot change the network of this node: nft: no such thing/,
    code: 'UNAVAILABLE',
  } as object);
  b.machine.fault = () => undefined;
  b.machine.said.length = 0;
  await b.network.applyCluster(clusterWith(['web']).stateFor(1));
  t.true(b.machine.said.some((command) => command.startsWith('node load')));
});

test('refused service: stays out of the table, is a condition, delays no version, and is tried again', async (t) => {
  using b = bench();
  await b.network.applyCluster(clusterWith(['a', 'b']).stateFor(1));
  const scripts: string[] = [];
  b.machine.refusal = (script) => {
    if (script.includes('p_bad_')) return 'Error: Could not process rule: File exists';
    scripts.push(script);
    return undefined;
  };
  await b.network.applyCluster(clusterWith(['a', 'b', 'bad', 'c']).stateFor(1));
  for (const name of ['a', 'b', 'c']) t.true(scripts.at(-1)?.includes(`goto p_${name}_tcp`));
  await b.network.openSandbox(requestOf('a'));
  t.is(await b.conditions(), 'service bad: nft: Could not process rule: File exists');
  b.machine.refusal = () => undefined;
  t.is(await b.conditions(), '');
});

test('missing device: its error is reported, not those of the objects on it, and only to containers that need it', async (t) => {
  using b = bench();
  b.machine.fault = (command) => {
    if (command.includes('link add shoal-mesh')) return 'Operation not supported';
    return command.includes('shoal-mesh') ? 'No such device' : undefined;
  };
  await b.network.applyCluster(clusterWith(['web']).stateFor(1));
  await t.throwsAsync(b.network.openSandbox(requestOf('a')), {
    message: /link add shoal-mesh.*not supported$/,
  });
  await b.network.openSandbox(requestOf('b', { mesh: false }));
  t.regex(await b.conditions(), /^link add shoal-mesh.*not supported$/);
});

test('kernel without a needed feature: containers are refused with the remedy', async (t) => {
  using b = bench();
  await b.network.createLocal(BRIDGE);
  b.machine.support = { missing: KERNEL_FEATURES.filter(({ name }) => name === 'fib') };
  b.machine.refusal = (script) => (script.includes('fib') ? 'Error: No such file or directory' : undefined);
  const restarted = b.restarted();
  await restarted.recover([]);
  const attachments = [{ networkId: BRIDGE.id, aliases: [] }];
  await t.throwsAsync(restarted.openSandbox(requestOf('a', { attachments, mesh: false })), {
    message: /lacks CONFIG_NFT_FIB_IPV4: run 'modprobe nft_fib_ipv4'/,
  });
});

test('bridge: a failed one is forgotten, and the device of another network is refused', async (t) => {
  using b = bench();
  const named = { ...BRIDGE, bridgeName: 'br0' };
  b.machine.fault = (command) => (command.includes('link add br0') ? 'no memory' : undefined);
  await t.throwsAsync(b.network.createLocal(named), { message: /no memory/ });
  t.is(await b.conditions(), '');
  b.machine.fault = () => undefined;
  await b.network.createLocal({ ...named, id: idOf('e'), name: 'first' });
  const second = { ...named, subnet: '172.19.0.0/16', gateway: '172.19.0.1' };
  await t.throwsAsync(b.network.createLocal(second), { message: /br0 belongs to network first/ });
  await t.notThrowsAsync(b.network.createLocal({ ...second, name: 'first' }), 'it replaces a lost record');
});

test('concurrent calls: share the next run, which applies the newest state', async (t) => {
  using b = bench();
  await b.network.applyCluster(clusterWith([]).stateFor(1));
  b.machine.said.length = 0;
  const held = Promise.withResolvers<void>();
  b.machine.hold = held.promise;
  const states = [['one'], ['one', 'two'], ['one', 'two', 'three']].map((names) =>
    clusterWith(names).stateFor(1),
  );
  const calls = states.map((state) => b.network.applyCluster(state));
  held.resolve();
  await Promise.all(calls);
  const transactions = b.machine.said.filter((command) => command.startsWith('node nft'));
  t.true(transactions.length <= 2, transactions.join('\n'));
  t.true(transactions.at(-1)?.includes('p_three_tcp_8082'));
});

test('failed sandbox: removed, and its port and address are free again', async (t) => {
  using b = bench();
  await b.network.createLocal(BRIDGE);
  const ports = [{ protocol: 'tcp' as const, containerPort: 80, hostPort: 8080, hostIp: '' }];
  const attachments = [{ networkId: BRIDGE.id, aliases: [] }];
  const request = requestOf('a', { attachments, ports, mesh: false });
  b.machine.fault = (command) => (command.includes('link add eth0') ? 'no memory' : undefined);
  await t.throwsAsync(b.network.openSandbox(request), { message: /no memory/ });
  t.deepEqual([...b.machine.namespaces], []);
  b.machine.fault = () => undefined;
  const sandbox = await b.network.openSandbox(request);
  t.is(sandbox.attachments[0]?.address, '172.18.0.2/16');
});

test('removed containers: several links are deleted as one group, a single one by name', async (t) => {
  using b = bench();
  await b.network.createLocal(BRIDGE);
  const attachments = [{ networkId: BRIDGE.id, aliases: [] }];
  const letters = ['a', 'b', 'c'];
  for (const letter of letters) await b.network.openSandbox(requestOf(letter, { attachments, mesh: false }));
  const partings = (): string[] =>
    b.machine.said.filter((said) => / netlink: link del | group 79$/.test(said));
  await b.network.closeSandbox(idOf('a'));
  t.regex(partings().join('\n'), /^node netlink: link del dev \S+$/);
  b.machine.said.length = 0;
  await Promise.all(['b', 'c'].map((letter) => b.network.closeSandbox(idOf(letter))));
  t.regex(
    partings().join('\n'),
    /^(node netlink: link set dev \S+ group 79\n){2}node netlink: link del group 79$/,
  );
});

test('failed container: does not fail the cluster state', async (t) => {
  using b = bench();
  const cluster = clusterWith(['web']);
  await b.network.applyCluster(cluster.stateFor(1));
  b.machine.fault = (command) => (command.includes(idOf('a')) ? 'broken' : undefined);
  const opening = t.throwsAsync(b.network.openSandbox(requestOf('a')));
  cluster.service('api', '10.0.1.210', []);
  await b.network.applyCluster(cluster.stateFor(1));
  await opening;
});

test.serial(
  'restart: the daemon resolves names from its stored state before a manager contacts it',
  async (t) => {
    using b = bench();
    await b.network.applyCluster(clusterWith(['web']).stateFor(1));
    const sandbox = await b.network.openSandbox(requestOf('a'));
    dataPathAddr = undefined;
    const second = b.restarted();
    const found = (): readonly string[] | undefined => {
      const asker = second.directory.asker(sandbox.meshAddr as string);
      return asker && second.directory.addressesOf(asker, 'web');
    };
    t.deepEqual(found(), ['10.0.1.200'], 'before the containers are recovered');
    await second.recover([sandbox]);
    dataPathAddr = '10.90.0.1';
    t.deepEqual(found(), ['10.0.1.200']);
  },
);

test('restart: sandboxes of unknown containers are removed', async (t) => {
  using b = bench();
  await b.network.applyCluster(clusterWith(['web']).stateFor(1));
  await b.network.openSandbox(requestOf('a'));
  t.is(b.machine.namespaces.size, 2);
  await b.restarted().recover([]);
  t.deepEqual([...b.machine.namespaces], []);
});

const REMOTE_TASK = {
  id: 't' as never,
  name: 'web.1',
  node: 2,
  address: '10.0.1.21',
  sandbox: { meshAddr: '100.64.32.16' },
};

test('inactive task: its flows are deleted before applyCluster() resolves', async (t) => {
  using b = bench();
  const cluster = clusterWith(['web']);
  cluster.endpoint('web', REMOTE_TASK);
  await b.network.applyCluster(cluster.stateFor(1));
  cluster.endpoint('web', REMOTE_TASK, false);
  await b.network.applyCluster(cluster.stateFor(1));
  t.deepEqual(b.machine.forgotten, ['node closed tcp 100.64.32.17']);
});

test('flows are being deleted: other changes reach the kernel, and count as applied afterwards', async (t) => {
  using b = bench();
  const cluster = clusterWith(['web']);
  cluster.endpoint('web', REMOTE_TASK);
  await b.network.applyCluster(cluster.stateFor(1));
  const held = Promise.withResolvers<void>();
  b.machine.holdFlows = held.promise;
  cluster.endpoint('web', REMOTE_TASK, false);
  const applied = [b.network.applyCluster(cluster.stateFor(1))];
  await waitFor('the task is removed', () => b.machine.said.at(-1)?.endsWith('p_web_tcp_8080 ') === true);
  const sandbox = { meshAddr: '100.64.32.32' };
  cluster.endpoint('web', { ...REMOTE_TASK, id: 't2' as never, address: '10.0.1.22', sandbox });
  const forgottenBefore = b.network.applyCluster(cluster.stateFor(1)).then(() => b.machine.forgotten.length);
  await waitFor('the new task is added', () => b.machine.said.at(-1)?.includes('100.64.32.33') === true);
  t.deepEqual(b.machine.forgotten, []);
  held.resolve();
  t.is(await forgottenBefore, 1);
  await Promise.all(applied);
});

test('repair: a namespace is brought into the planned state if another program changed it', async (t) => {
  using b = bench();
  await b.network.applyCluster(clusterWith(['web']).stateFor(1));
  const loads = (): number => b.machine.said.filter((command) => command.startsWith('node load')).length;
  const before = loads();
  const changeOf = (key: string, value?: string) => ({ items: new Map([[key, value]]) });
  const mesh = 'link shoal-mesh';
  b.machine.changes.set('node', changeOf('link eth0'));
  await b.network.repair();
  b.machine.changes.set('node', changeOf(mesh, ' mtu 1450 group 78 up'));
  await b.network.repair();
  t.is(loads(), before, 'no object of the plan was changed');
  for (const [i, change] of [
    changeOf(mesh),
    changeOf(mesh, 'down'),
    { transactions: 1 },
    { incomplete: true },
  ].entries()) {
    b.machine.changes.set('node', change);
    await b.clock.advance(60_000);
    await b.network.repair();
    t.is(loads(), before + 1 + i);
  }
  b.machine.apart = { ipv4: true, ipv6: false };
  await b.network.repair();
  await b.network.repair();
  t.is(loads(), before + 5, 'forwarding between other devices was switched off');
  b.machine.translates = true;
  await b.network.repair();
  await b.network.repair();
  t.is(loads(), before + 6, 'the node got its first IPv6 address');
});

test('forwarding: stays off until the table that isolates other networks is loaded', async (t) => {
  using b = bench();
  b.machine.apart = { ipv4: true, ipv6: true };
  b.machine.translates = true;
  b.machine.refusal = () => 'no such thing';
  await t.throwsAsync(b.network.applyCluster(clusterWith(['web']).stateFor(1)));
  await b.network.repair();
  t.deepEqual([...b.machine.forwarded], []);
  b.machine.refusal = () => undefined;
  await b.network.applyCluster(clusterWith(['web']).stateFor(1));
  t.deepEqual([...b.machine.forwarded], ['ipv4', 'ipv6']);
  b.machine.forwarded.clear();
  await b.network.repair();
  t.deepEqual([...b.machine.forwarded], ['ipv4', 'ipv6'], 'after another program has switched it off');
});

test('repair: a transaction of the daemon itself is no damage, a second one in the meantime is', async (t) => {
  using b = bench();
  await b.network.applyCluster(clusterWith(['web']).stateFor(1));
  const loads = (): number => b.machine.said.filter((command) => command.startsWith('node load')).length;
  const before = loads();
  for (const [transactions, expected] of [
    [1, 0],
    [2, 1],
  ] as const) {
    b.machine.onNft = () => b.machine.changes.set('node', { transactions });
    await b.network.applyCluster(clusterWith(['web', `other${transactions}`]).stateFor(1));
    b.machine.onNft = () => undefined;
    await b.network.repair();
    t.is(loads(), before + expected);
  }
});

test('open connections: counted for each task, unknown if a namespace has too many', async (t) => {
  using b = bench();
  const cluster = clusterWith(['web']);
  const task = { id: 't1' as never, name: 'web.1', node: 2, address: '10.0.1.21' };
  cluster.endpoint('web', { ...task, sandbox: { meshAddr: '100.64.32.16' } });
  await b.network.applyCluster(cluster.stateFor(1));
  await b.network.openSandbox(requestOf('a'));
  b.machine.connections.set('node', new Map([['100.64.32.17', 2]]));
  b.machine.connections.set('net-net1', new Map([['10.0.1.21', 3]]));
  t.deepEqual(await b.network.endpointConnections('web'), [{ taskId: 't1' as never, active: true, open: 5 }]);
  b.machine.connections.set('node', undefined);
  t.deepEqual(await b.network.endpointConnections('web'), [{ taskId: 't1' as never, active: true }]);
  t.deepEqual(await b.network.endpointConnections('other'), []);
});
