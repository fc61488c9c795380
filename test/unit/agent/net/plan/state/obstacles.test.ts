import test from 'ava';
import { instanceNames } from '#agent/net/plan/names.ts';
import type { Link } from '#agent/net/plan/network-command.ts';
import { findObstacle } from '#agent/net/plan/state/obstacles.ts';

const OLD = instanceNames('old');
const MESH: Link = {
  type: 'link',
  name: 'shoal-mesh',
  driver: { kind: 'vxlan', id: 4096, port: 4789, local: '10.90.0.1' },
};

function row(ifname: string, kind: string, group: number, more: object = {}): object {
  return {
    ifname,
    group: String(group),
    linkinfo: { info_kind: kind, info_data: { id: 4096, port: 4789 } },
    ...more,
  };
}

function obstacle(wanted: Link, ...links: readonly object[]): string | undefined {
  const facts = { links: JSON.stringify(links), names: instanceNames(''), isRunning: () => false };
  const found = findObstacle(wanted, facts);
  return found?.kind === 'in use' ? found.reason : found?.kind;
}

test('stopped daemon: its device is a leftover, unless it has containers', (t) => {
  const devices = [row('mesh-old', 'vxlan', OLD.meshGroup), row('shoal-old', 'bridge', OLD.insideGroup)];
  t.is(obstacle(MESH, ...devices, row('ipv6-old', 'veth', OLD.insideGroup)), 'leftover');
  for (const link of [row('g1', 'veth', OLD.insideGroup), row('v1-0', 'veth', 0, { master: 'shoal-old' })])
    t.regex(obstacle(MESH, ...devices, link) ?? '', /mesh-old .* is stopped and still has containers/);
});

test('device of another program: is named and never a leftover, whatever its name', (t) => {
  t.regex(
    obstacle(MESH, row('mesh-old', 'vxlan', 0)) ?? '',
    /mesh-old has VXLAN id 4096 .* does not belong to Shoal/,
  );
  t.regex(obstacle(MESH) ?? '', /another network namespace .* Docker/);
});

test('bridge of the machine: is used only without ports', (t) => {
  const wanted: Link = { type: 'link', name: 'br0', driver: { kind: 'bridge' } };
  t.is(obstacle(wanted, row('br0', 'bridge', 0)), 'empty bridge');
  t.regex(
    obstacle(wanted, row('br0', 'bridge', 0), row('eth0', '', 0, { master: 'br0' })) ?? '',
    /another name/,
  );
});
