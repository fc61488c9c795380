import test from 'ava';
import { checkPublishedPorts } from '#manager/allocator/ports.ts';
import { serviceProblems } from '#manager/observe/status/problems/services.ts';
import { currentVerdictOf } from '#manager/orchestrator/rollout/verdicts.ts';
import { ServiceState } from '#manager/orchestrator/service-state.ts';
import type { ServiceId } from '#proto/types/ids.ts';
import type { PortConfig, ServiceSpec } from '#proto/types/specs.ts';
import { networkRow } from '../leader/rows.ts';
import { SimulatedCluster } from '../leader/simulated-cluster.ts';

const port = (publishedPort?: number, more: Partial<PortConfig> = {}): PortConfig => ({
  protocol: 'tcp',
  targetPort: 80,
  publishMode: 'ingress',
  ...(publishedPort === undefined ? {} : { publishedPort }),
  ...more,
});

const publishing = (...ports: PortConfig[]): Partial<ServiceSpec> => ({ endpoint: { ports } });

const attached = (...names: string[]): Partial<ServiceSpec> => ({
  task: { container: { image: 'web:1' }, networks: names.map((name) => ({ target: `net-${name}` })) },
});

function sim(...networks: string[]): SimulatedCluster {
  const made = new SimulatedCluster();
  made.node('a');
  made.commit(networks.map((name) => ({ kind: 'putNetwork' as const, network: networkRow(name) })));
  return made;
}

function published(made: SimulatedCluster, id: ServiceId): (number | undefined)[] {
  return made.get(id).endpoint?.ports.map(({ publishedPort }) => publishedPort) ?? [];
}

test('endpoints: a service has networks and published ports, gets a virtual IP on each and on ingress', (t) => {
  const made = sim('back', 'front');
  const web = made.service('web', { ...attached('back', 'host', 'front'), ...publishing(port(8080)) });
  made.settle();
  t.deepEqual(made.get(web).endpoint, {
    mode: 'vip',
    ports: [port(8080)],
    vips: [
      { networkId: 'net-ingress', addr: '10.0.0.2/24' },
      { networkId: 'net-back', addr: '10.0.1.2/24' },
      { networkId: 'net-front', addr: '10.0.2.2/24' },
    ] as never,
  });
  t.deepEqual(made.running(web)[0]?.networks, [
    { networkId: 'net-back', addresses: ['10.0.1.3/24'] },
    { networkId: 'net-host', addresses: [] },
    { networkId: 'net-front', addresses: ['10.0.2.3/24'] },
  ] as never);
});

test('endpoints: the mode is dnsrr or there is no network or port, allocates no virtual IP', (t) => {
  const made = sim('back');
  const dnsrr = made.service('dnsrr', { ...attached('back'), endpoint: { mode: 'dnsrr' } });
  const plain = made.service('plain');
  made.settle();
  t.deepEqual(made.get(dnsrr).endpoint, { mode: 'dnsrr', ports: [], vips: [] });
  t.deepEqual(made.get(plain).endpoint, { mode: 'vip', ports: [], vips: [] });
  t.is(made.running(dnsrr)[0]?.networks[0]?.addresses[0], '10.0.1.2/24');
});

test('endpoints: a service publishes only host ports, allocates no virtual IP and no port', (t) => {
  const made = sim();
  const web = made.service(
    'web',
    publishing(port(undefined, { publishMode: 'host' }), port(80, { publishMode: 'host' })),
  );
  made.settle();
  t.deepEqual(made.get(web).endpoint?.vips, []);
  t.deepEqual(published(made, web), [undefined, 80]);
});

test('endpoints: a service is updated, keeps its virtual IPs except on removed networks', (t) => {
  const made = sim('back', 'front');
  const web = made.service('web', attached('back'));
  made.settle();
  const [vip] = made.get(web).endpoint?.vips ?? [];
  made.service('web', attached('front', 'back'));
  made.advance(60_000);
  t.deepEqual(made.get(web).endpoint?.vips[1], vip);
  made.service('web', attached('front'));
  made.advance(60_000);
  t.deepEqual(
    made.get(web).endpoint?.vips.map(({ networkId }) => networkId as string),
    ['net-front'],
  );
});

test('endpoints: a published port has no number, gets one from 30000 and keeps it during updates', (t) => {
  const made = sim();
  const web = made.service('web', publishing(port(), port(undefined, { targetPort: 443 })));
  made.settle();
  const other = made.service('other', publishing(port(30_002), port()));
  made.settle();
  t.deepEqual(published(made, web), [30_000, 30_001]);
  t.deepEqual(published(made, other), [30_002, 30_003]);
  made.service('web', publishing(port(undefined, { targetPort: 443 }), port(9000, { targetPort: 90 })));
  made.settle();
  t.deepEqual(published(made, web), [30_001, 9000]);
  made.service('web', publishing(port(), port(undefined, { targetPort: 443 })));
  made.settle();
  t.deepEqual(published(made, web), [30_000, 30_001]);
});

test('endpoints: a tcp port is taken, the same udp port is free', (t) => {
  const made = sim();
  const web = made.service('web', publishing(port(), port(undefined, { protocol: 'udp' })));
  made.settle();
  t.deepEqual(published(made, web), [30_000, 30_000]);
});

test('endpoints: a service also requests fixed ports, the chosen port is a different one', (t) => {
  const made = sim();
  const web = made.service('web', publishing(port(), port(30_000, { targetPort: 81 })));
  made.settle();
  t.deepEqual(published(made, web), [30_001, 30_000]);
});

test('endpoints: two services request the same port, one gets it and the other waits with the reason', (t) => {
  const made = sim();
  const one = made.service('one', publishing(port(80)));
  const two = made.service('two', publishing(port(80)));
  made.settle();
  t.is(made.running(one).length, 1);
  t.is(
    made.tasks(two)[0]?.status.error,
    "port '80' is already in use by service 'one' (service-one) as an ingress port",
  );
  made.removeService(one);
  made.settle();
  t.is(made.running(two).length, 1);
});

test('endpoints: a service is removed, its ports are free at once', (t) => {
  const made = sim();
  made.outcome = (_task, _spec, step) => (step === 'stop' ? 'hangs' : 'works');
  const one = made.service('one', publishing(port(80)));
  made.settle();
  made.removeService(one);
  made.settle();
  t.notThrows(() => checkPublishedPorts(made.view, [port(80)]));
  const two = made.service('two', publishing(port(80)));
  made.settle();
  t.is(made.running(two).length, 1);
  t.deepEqual(published(made, one), []);
});

test('ports: another service publishes the port, is refused with the message of Swarm', (t) => {
  const made = sim();
  made.service('one', publishing(port(80), port(8080, { publishMode: 'host' })));
  made.settle();
  const check =
    (...ports: PortConfig[]) =>
    (): void =>
      checkPublishedPorts(made.view, ports);
  t.throws(check(port(80)), {
    code: 'INVALID_ARGUMENT',
    message: "port '80' is already in use by service 'one' (service-one) as an ingress port",
  });
  t.throws(check(port(80, { publishMode: 'host' })), { message: /as an ingress port$/ });
  t.throws(check(port(8080)), { message: /as a host-published port$/ });
  t.notThrows(check(port(8080, { publishMode: 'host' })));
  t.notThrows(check(port(80, { protocol: 'udp' })));
  t.notThrows(check(port()));
  t.notThrows(() => checkPublishedPorts(made.view, [port(80)], 'service-one' as ServiceId));
});

test('ports: the port was chosen automatically for another service, is refused', (t) => {
  const made = sim();
  made.service('one', publishing(port()));
  made.settle();
  t.throws(() => checkPublishedPorts(made.view, [port(30_000)]), { message: /'30000' is already in use/ });
});

/** Returns a cluster whose network has no address left, and a service without tasks that has one of them. */
function withFullNetwork(name: string, web: Partial<ServiceSpec>, holding: Partial<ServiceSpec>) {
  const made = sim();
  const spec = { ingress: name === 'ingress', ipam: { configs: [{ subnet: '10.9.0.0/29' }] } };
  made.commit([{ kind: 'putNetwork', network: networkRow(name, spec) }]);
  const id = made.service('web', web);
  made.advance(10_000);
  const free = name === 'ingress' ? 5 : 4;
  const holders = Array.from({ length: free }, (_, at) =>
    made.service(`holder${at}`, { ...holding, mode: { kind: 'replicated', replicas: 0 } }),
  );
  made.advance(10_000);
  return { made, id, holder: made.get(holders[0] as ServiceId) };
}

const FULL_INGRESS = () => withFullNetwork('ingress', {}, publishing(port()));
const NEEDS_OF_A_VIP = [
  { what: 'a published port', start: FULL_INGRESS, change: publishing(port(8080)) },
  { what: 'an automatic port', start: FULL_INGRESS, change: publishing(port()) },
  {
    what: 'a published port and a new image',
    start: FULL_INGRESS,
    change: { ...publishing(port(8080)), task: { container: { image: 'web:2' } } },
  },
  {
    what: 'the mode vip',
    start: () =>
      withFullNetwork('back', { ...attached('back'), endpoint: { mode: 'dnsrr' } }, attached('back')),
    change: { endpoint: { mode: 'vip' } } as const,
  },
];
for (const { what, start, change } of NEEDS_OF_A_VIP) {
  test(`full network: an update to ${what} fails with the cause, and the task runs on`, (t) => {
    const { made, id } = start();
    made.service('web', change);
    made.advance(120_000);
    const verdict = currentVerdictOf(made.view, made.get(id));
    t.is(verdict?.result, 'failed');
    t.regex(verdict?.cause?.message ?? '', /virtual IP in network (ingress|back): it has no free address/);
    t.is(made.running(id).length, 1);
    const { view, nowMs } = made;
    const [problem] = serviceProblems(new ServiceState(view, made.get(id)), { view, nowMs });
    t.regex(problem?.summary ?? '', /^service web waits for a virtual IP/);
  });

  test(`full network: an update to ${what} succeeds when an address becomes free`, (t) => {
    const { made, id, holder } = start();
    made.service('web', change);
    made.advance(20_000);
    made.service(holder.spec.name, { endpoint: { mode: 'dnsrr' } });
    made.advance(10_000);
    t.deepEqual(made.get(id).endpoint?.vips, holder.endpoint?.vips);
    t.is(currentVerdictOf(made.view, made.get(id))?.result, 'succeeded');
  });
}
