import test from 'ava';
import type { Subject } from '#manager/orchestrator/policy/rules.ts';
import {
  networkViolations,
  refuseViolations,
  serviceViolations,
} from '#manager/orchestrator/policy/violations.ts';
import { parseException } from '#proto/types/access/exceptions.ts';
import type { ContainerSpec, ServiceSpec } from '#proto/types/specs.ts';
import { ShopCluster, specOf } from './shop.ts';

const subjectWith = (...exceptions: string[]): Subject => new ShopCluster(...exceptions).subject();
const specWith = (container: Partial<ContainerSpec>): ServiceSpec => specOf('shop_web', container);

const bindOf = (source: string, readOnly = false): ServiceSpec =>
  specWith({ mounts: [{ type: 'bind', source, target: '/data', readOnly }] });

const EXCEPTED: readonly (readonly [string, ServiceSpec])[] = [
  ['privileged', specWith({ privileged: true })],
  ['capability=NET_ADMIN', specWith({ capabilityAdd: ['cap_net_admin'] })],
  ['device=/dev/dri', specWith({ devices: [{ pathOnHost: '/dev/dri' }] })],
  ['sysctl=net.ipv4.ip_forward', specWith({ sysctls: { 'net.ipv4.ip_forward': '1' } })],
  ['bind=/srv/data:ro', bindOf('/srv/data/', true)],
  [
    'volume-driver=local',
    specWith({ mounts: [{ type: 'volume', target: '/d', volume: { driver: { options: { o: 'bind' } } } }] }),
  ],
];

for (const [exception, spec] of EXCEPTED)
  test(`${exception}: a spec that needs it is refused with the command, and passes with it`, (t) => {
    const error = t.throws(() =>
      refuseViolations('shop', 'service web', serviceViolations(subjectWith(), spec)),
    );
    t.true(error.message.endsWith(`shoal project update shop --allow ${exception}`), error.message);
    t.deepEqual(serviceViolations(subjectWith(parseException(exception)), spec), []);
  });

test('bind: an exception covers only its own path, and a read-only one no writing', (t) => {
  for (const source of ['/srv/data/link', '/srv/data/../other', '/srv/database', '/srv/{{.Node.ID}}'])
    t.is(serviceViolations(subjectWith('bind=/srv/data'), bindOf(source)).length, 1, source);
  t.is(serviceViolations(subjectWith('bind=/srv/data:ro'), bindOf('/srv/data')).length, 1);
});

test("labels: a socket above the caller's role and unknown settings are refused", (t) => {
  const count = (labels: Record<string, string>): number =>
    serviceViolations(subjectWith(), { ...specWith({}), labels }).length;
  t.is(count({ 'shoal.api': 'deployer', 'shoal.http.admin.port': '80', team: 'a' }), 0);
  t.is(count({ 'shoal.api': 'operator', 'shoal.api.projects': '*', 'shoal.unknown': '1' }), 3);
});

test('networks: only the driver overlay needs no exception', (t) => {
  t.deepEqual(networkViolations(subjectWith(), { name: 'a', options: { encrypted: '' } }), []);
  t.like(networkViolations(subjectWith(), { name: 'a', driver: 'macvlan' }), [
    { exception: 'network-driver=macvlan' },
  ]);
});

test('exceptions: unknown kinds and invalid values are refused', (t) => {
  for (const text of ['', 'constructor', 'bind', 'bind=srv', 'bind=/a/../b', 'bind=/a:rw', 'managers=yes'])
    t.throws(() => parseException(text), { message: /^invalid exception/ }, text);
});
