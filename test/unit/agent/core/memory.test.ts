import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import test from 'ava';
import { Container } from '#agent/core/containers/container.ts';
import { ContainerSet } from '#agent/core/containers/container-set.ts';
import { type ContainerRun, type ContainerSpec, NEW_RUN } from '#agent/core/containers/record.ts';
import type { EngineDefaults } from '#agent/core/defaults.ts';
import { EventBus } from '#agent/core/events.ts';
import { ContainerIo } from '#agent/core/execs/io.ts';
import { FileHelpers } from '#agent/core/files/helpers/file-helpers.ts';
import { VolumeClaims } from '#agent/core/files/volume-claims.ts';
import { LocalVolumes } from '#agent/core/files/volumes.ts';
import { LocalNetworks } from '#agent/core/networks/networks.ts';
import { EngineState } from '#agent/core/state.ts';
import { nullLog } from '#proto/base/log.ts';
import { seededRandom } from '#proto/base/random.ts';
import { VirtualClock } from '#test/support/virtual-clock.ts';

let folder: string;

test.beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'shoal-test-memory-'));
});

test.afterEach.always(() => rmSync(folder, { recursive: true }));

const noop = (): void => undefined;
const ids = (letter: string) => letter.repeat(64);

function containerOf(id: string, name: string): Container {
  const config = { Image: 'x', Labels: {} };
  const spec = { id, name, config, hostConfig: {}, mounts: [] } as unknown as ContainerSpec;
  return new Container(
    { spec, run: NEW_RUN },
    {
      io: new ContainerIo({ stdinOnce: false }),
      storage: { write: noop, committed: async () => undefined, commitSync: noop },
    },
  );
}

test.serial('state: all records are there after a restart', (t) => {
  {
    using state = new EngineState({ folder });
    const { spec } = containerOf(ids('a'), 'one');
    state.putContainer(spec, NEW_RUN);
    state.putRun(spec.id, { ...NEW_RUN, exitCode: 7 });
    state.putContainer({ ...spec, id: ids('b') }, NEW_RUN);
    state.deleteContainer(ids('b'));
    state.tasks.put('t1', { opaque: [1] });
    state.tasks.put('t2', 2);
    state.tasks.delete('t2');
  }
  using state = new EngineState({ folder });
  t.deepEqual(
    state.containers().map(({ spec, run }) => [spec.name, run.exitCode]),
    [['one', 7]],
  );
  t.deepEqual(state.tasks.all(), [{ opaque: [1] }]);
  t.deepEqual(state.tasks.get('t1'), { opaque: [1] });
  t.is(state.tasks.get('t2'), undefined);
});

test.serial('containers: found by id, name and unique id prefix; a name can be used once', (t) => {
  const set = new ContainerSet();
  const [one, two] = [
    containerOf(`ab${ids('1').slice(2)}`, 'one'),
    containerOf(`ac${ids('1').slice(2)}`, 'two'),
  ];
  set.reserve('one', one.id);
  t.throws(() => set.reserve('one', two.id), { message: /name "\/one" is already in use by container/ });
  set.add(one);
  set.add(two);
  t.is(set.find('one'), one);
  t.is(set.find('/two'), two);
  t.is(set.find('ab'), one);
  t.throws(() => set.find('a'), { message: /Multiple IDs found/ });
  t.throws(() => set.find('zz'), { message: 'No such container: zz' });
  set.remove(one);
  t.throws(() => set.find('one'));
});

test.serial(
  'container wait: resolves on exit or removal, or at once if the container is not running',
  async (t) => {
    const container = containerOf(ids('a'), 'one');
    container.updateRun({ status: 'running' });
    const next = container.wait('next-exit');
    const removed = container.wait('removed');
    container.updateRun({ status: 'exited', exitCode: 3 });
    container.notifyExit();
    t.is((await next).exitCode, 3);
    t.is((await container.wait('not-running')).exitCode, 3);
    container.notifyRemoved();
    t.is((await removed).exitCode, 3);
    const given = new AbortController();
    const reached = container.waitUntil(() => container.run.restartCount === 2, given.signal);
    container.updateRun({ restartCount: 2 });
    await reached;
    const never = container.waitUntil(() => false, given.signal);
    given.abort(new Error('no more'));
    await t.throwsAsync(never, { message: 'no more' });
  },
);

test.serial('events: each has a time of its own; listeners receive new ones', async (t) => {
  const events = new EventBus({ clock: { wallMs: () => 5 } });
  const times = new Set<bigint>();
  const unlisten = events.on(({ timeNs }) => times.add(timeNs));
  for (let count = 0; count < 10; count += 1) events.emit('container', 'start', String(count), {});
  unlisten();
  t.is(times.size, 10);
  const stop = new AbortController();
  const received: string[] = [];
  const stream = events.stream(undefined, stop.signal);
  queueMicrotask(() => events.emit('container', 'first', '', {}));
  for await (const { action } of stream) {
    received.push(action);
    if (received.length === 2) stop.abort();
    else events.emit('container', 'second', '', {});
  }
  t.is(events.listeners, 0);
  t.deepEqual(received, ['first', 'second']);
});

function networksOf(state: EngineState, log: string[] = [], defaults: EngineDefaults = {}): LocalNetworks {
  return new LocalNetworks({
    table: state.networks,
    network: {
      createLocal: async ({ name }) => void log.push(`+${name}`),
      removeLocal: async () => void log.push('-'),
    },
    events: new EventBus({ clock: new VirtualClock() }),
    clock: new VirtualClock(),
    // A different seed for each instance; equal ones would produce equal ids.
    random: seededRandom(state.networks.all().length),
    log: { warn: (message) => void log.push(message) },
    machineSubnets: () => ['172.17.0.1/16'],
    defaults,
  });
}

const request = {
  name: 'net',
  driver: 'bridge',
  internal: false,
  attachable: false,
  options: {},
  labels: {},
};

test.serial("networks: bridge, host and none always exist; the bridge avoids the host's subnets", (t) => {
  using state = new EngineState({ folder });
  const networks = networksOf(state);
  t.deepEqual(
    networks.list().map(({ name, driver }) => [name, driver]),
    [
      ['bridge', 'bridge'],
      ['host', 'host'],
      ['none', 'null'],
    ],
  );
  t.is(networks.find('bridge').subnet, '172.18.0.0/16');
  t.is(networksOf(state).find('bridge').id, networks.find('bridge').id);
});

test.serial(
  'networks: can be created, stored, found and removed; invalid requests are refused',
  async (t) => {
    using state = new EngineState({ folder });
    const log: string[] = [];
    const networks = networksOf(state, log);
    const net = await networks.create({ ...request, subnet: '10.66.0.0/24' });
    t.is(net.gateway, '10.66.0.1');
    await networks.ensure(net);
    t.deepEqual(log, ['+net']);
    t.is(networks.find(net.id.slice(0, 12)), net);
    await t.throwsAsync(networks.create(request), { message: 'network with name net already exists' });
    await t.throwsAsync(networks.create({ ...request, name: 'n2', subnet: '10.66.0.128/25' }), {
      message: /Pool overlaps/,
    });
    await t.throwsAsync(
      networks.create({ ...request, name: 'n2', subnet: '10.67.0.0/24', gateway: '10.1.1.1' }),
      { message: /no matching subnet/ },
    );
    await t.throwsAsync(networks.create({ ...request, name: 'n2', driver: 'x' }), {
      message: 'plugin "x" not found',
    });
    await t.throwsAsync(networks.create({ ...request, name: 'host' }), {
      message: 'operation is not permitted on predefined host network',
    });
    const part = { ...request, name: 'n2', subnet: '10.67.0.0/24' };
    await t.throwsAsync(networks.create({ ...part, ipRange: '10.68.0.0/25' }), {
      message: 'no matching subnet for range 10.68.0.0/25',
    });
    await t.throwsAsync(networks.create({ ...part, auxiliary: { x: '10.68.0.1' } }), {
      message: 'no matching subnet for aux-address 10.68.0.1',
    });
    await t.throwsAsync(
      networks.remove('bridge', () => false),
      { message: /pre-defined network/ },
    );
    await t.throwsAsync(
      networks.remove('net', () => true),
      { message: /has active endpoints/ },
    );
    t.is(networksOf(state).find('net').id, net.id);
    await networks.remove('net', () => false);
    t.throws(() => networks.find('net'), { message: 'network net not found' });
    t.deepEqual(log, ['+net', '-']);
  },
);

test.serial('networks: IPv6 subnets are given or chosen; macvlan needs a parent device', async (t) => {
  using state = new EngineState({ folder });
  const networks = networksOf(state);
  const given = await networks.create({ ...request, name: 'g6', ipv6: { subnet: 'fd00:0:1::9/64' } });
  t.deepEqual(given.ipv6, { subnet: 'fd00:0:1::/64', gateway: 'fd00:0:1::1' });
  const chosen = await networks.create({ ...request, name: 'c6', ipv6: {} });
  t.regex(chosen.ipv6?.subnet ?? '', /^fd[0-9a-f]{2}:[0-9a-f:]+::\/64$/);
  await t.throwsAsync(networks.create({ ...request, name: 'o6', ipv6: { subnet: 'fd00:0:1::/96' } }), {
    message: /Pool overlaps/,
  });
  const wrong = { subnet: 'fd00:2::/64', gateway: 'fd00:3::1' };
  await t.throwsAsync(networks.create({ ...request, name: 'o6', ipv6: wrong }), {
    message: 'no matching subnet for gateway fd00:3::1',
  });
  const macvlan = { ...request, name: 'm', driver: 'macvlan' };
  await t.throwsAsync(networks.create(macvlan), { message: /name it with -o parent=DEVICE/ });
  await t.throwsAsync(networks.create({ ...macvlan, options: { parent: 'e0', macvlan_mode: 'odd' } }), {
    message: 'unknown macvlan mode: odd',
  });
  const morePools = [{ subnet: '10.68.1.0/24' }];
  t.like(await networks.create({ ...macvlan, options: { parent: 'e0' }, morePools }), {
    driver: 'macvlan',
    morePools: [{ gateway: '10.68.1.1' }],
  });
  await t.throwsAsync(networks.create({ ...request, name: 'two', morePools }), {
    message: /multiple subnets/,
  });
});

test.serial('networks: invalid bridge options are refused', async (t) => {
  using state = new EngineState({ folder });
  const networks = networksOf(state);
  const asking = (name: string, value: string) =>
    networks.create({ ...request, name: 'odd', options: { [`com.docker.network.${name}`]: value } });
  await t.throwsAsync(asking('bridge.enable_icc', 'perhaps'), { message: /invalid value for .*enable_icc/ });
  await t.throwsAsync(asking('bridge.host_binding_ipv4', 'x'), { message: /invalid value for .*: x/ });
  await t.throwsAsync(asking('host_ipv4', '10.0.0'), { message: /expected an IPv4 address/ });
  await t.throwsAsync(asking('bridge.gateway_mode_ipv4', 'isolated'), {
    message: /only .* internal network/,
  });
  await t.notThrowsAsync(asking('bridge.enable_icc', 'false'));
});

test.serial(
  'networks: if the bridge cannot be created, the network is not kept, and a new attempt can succeed',
  async (t) => {
    using state = new EngineState({ folder });
    let fails = true;
    const networks = new LocalNetworks({
      table: state.networks,
      network: {
        createLocal: async () => (fails ? Promise.reject(new Error('no')) : undefined),
        removeLocal: async () => undefined,
      },
      events: new EventBus({ clock: new VirtualClock() }),
      clock: new VirtualClock(),
      random: seededRandom(1),
      log: { warn: () => undefined },
      machineSubnets: () => [],
    });
    await t.throwsAsync(networks.create(request), { message: 'no' });
    t.throws(() => networks.find('net'));
    fails = false;
    await networks.create(request);
    t.is(networks.find('net').name, 'net');
  },
);

test.serial("networks: the default bridge follows the daemon's options at each start", async (t) => {
  using state = new EngineState({ folder });
  const { id } = networksOf(state).find('bridge');
  const addressPools = [{ base: '10.1.0.0/16', size: 24 }];
  const configured = networksOf(state, [], {
    bridge: { name: 'br7', cidr: '10.7.0.9/24' },
    mtu: 1400,
    addressPools,
  });
  const bridge = configured.find('bridge');
  t.like(bridge, { id, subnet: '10.7.0.0/24', gateway: '10.7.0.9' });
  t.deepEqual(bridge.options, {
    'com.docker.network.bridge.name': 'br7',
    'com.docker.network.driver.mtu': '1400',
  });
  t.is((await configured.create(request)).subnet, '10.1.0.0/24');
  t.throws(() => networksOf(state, [], { bridge: { cidr: '10.1.0.1/16' } }), {
    message: 'bridge address 10.1.0.1/16 overlaps with network net',
  });
  t.like(networksOf(state, [], { bridge: { name: 'none' } }).find('bridge'), {
    id,
    driver: 'null',
    subnet: undefined,
  });
  t.like(networksOf(state).find('bridge'), { driver: 'bridge', subnet: '10.7.0.0/24' });
  t.deepEqual(networksOf(state).find('bridge').options, {});
});

test.serial('volumes: created once, kept while in use, removed with their data', async (t) => {
  using state = new EngineState({ folder });
  const users: string[] = [];
  const volumes = new LocalVolumes(
    { folder: join(folder, 'volumes') },
    {
      table: state.volumes,
      events: new EventBus({ clock: new VirtualClock() }),
      clock: new VirtualClock(),
      random: seededRandom(1),
      log: nullLog,
      helpers: new FileHelpers({}, { clock: new VirtualClock() }),
      claims: new VolumeClaims(state.facts),
      usedBy: () => users,
    },
  );
  const made = volumes.create({ name: 'v1', labels: { a: '1' } });
  t.is(volumes.create({ name: 'v1' }), made);
  t.true(existsSync(volumes.path('v1')));
  const anonymous = volumes.create({});
  t.regex(anonymous.name, /^[0-9a-f]{64}$/);
  t.true(volumes.isAnonymous(anonymous));
  users.push('c1');
  await t.throwsAsync(volumes.remove('v1'), { message: 'remove v1: volume is in use - [c1]' });
  users.length = 0;
  t.deepEqual((await volumes.prune((record) => volumes.isAnonymous(record))).names, [anonymous.name]);
  await volumes.remove('v1');
  t.false(existsSync(volumes.path('v1')));
  await t.throwsAsync(volumes.remove('v1'), { message: 'get v1: no such volume' });
  await t.notThrowsAsync(volumes.remove('v1', true));
  t.throws(() => volumes.create({ name: 'v', options: { odd: '1' } }), {
    message: 'create v: invalid option: "odd"',
  });
  t.throws(() => volumes.create({ name: 'a b' }), { message: /includes invalid characters/ });
});

test.serial(
  'state: a write is visible to a new daemon at once, and committed callers share a sync',
  async (t) => {
    using state = new EngineState({ folder });
    const { spec } = containerOf(ids('a'), 'one');
    state.putContainer(spec, NEW_RUN);
    const waiting = [state.committed()];
    state.putRun(spec.id, { ...NEW_RUN, exitCode: 7 });
    waiting.push(state.committed(), state.committed());
    const seen = new DatabaseSync(join(folder, 'engine.db'), { readOnly: true });
    const [row] = seen.prepare('SELECT run FROM containers').all();
    seen.close();
    t.is((JSON.parse(String(row?.['run'])) as ContainerRun).exitCode, 7);
    await t.notThrowsAsync(Promise.all(waiting));
  },
);

test.serial(
  'networks: the default bridge stays without IPv6 if a network has its configured subnet',
  async (t) => {
    using state = new EngineState({ folder });
    const [subnet, log] = ['fd00:1::/64', [] as string[]];
    await networksOf(state).create({ ...request, ipv6: { subnet } });
    t.is(networksOf(state, log, { bridge: { ipv6: { range: subnet } } }).find('bridge').ipv6, undefined);
    t.deepEqual(log, ['the default bridge gets no IPv6']);
  },
);

test.serial(
  'networks: the default bridge gets another subnet if a device has taken its own before it was made',
  async (t) => {
    using state = new EngineState({ folder });
    const taken: string[] = [];
    const made: (string | undefined)[] = [];
    const open = (hasLocal: boolean): LocalNetworks =>
      new LocalNetworks({
        table: state.networks,
        network: {
          createLocal: async ({ subnet }) => void made.push(subnet),
          removeLocal: async () => undefined,
          hasLocal: () => hasLocal,
        },
        events: new EventBus({ clock: new VirtualClock() }),
        ...{ clock: new VirtualClock(), random: seededRandom(1), log: { warn: () => undefined } },
        machineSubnets: () => taken,
      });
    for (const hasLocal of [false, true]) {
      const networks = open(hasLocal);
      taken.push(networks.find('bridge').subnet ?? '');
      await networks.ensure(networks.find('bridge'));
    }
    t.not(made[0], taken[0]);
    t.deepEqual(made, [taken[1], taken[1]]);
  },
);
