import test from 'ava';
import { ownedRoutes } from '#agent/ingress/plan/assigned-state.ts';
import type { ServiceInfo } from '#proto/types/assignments.ts';
import type { ServiceId } from '#proto/types/ids.ts';
import type { LabelMap } from '#proto/types/specs.ts';

/** Returns the hosts that each service keeps. The services are given oldest first. */
function hostsOf(services: Record<string, LabelMap>): [string, readonly string[]][] {
  const rows = Object.entries(services).map(([name, routeLabels], createdAtMs): ServiceInfo => {
    const endpoint = { mode: 'vip', ports: [], vips: [] } as const;
    return { id: name as ServiceId, name, endpoint, routeLabels, createdAtMs };
  });
  const owned = ownedRoutes(new Map(rows.map((row) => [row.id, row])));
  return owned.map(({ service, route }) => [service.name, route.hosts]);
}

test('owned routes: the older service keeps a host that two name, and the other keeps its further hosts', (t) => {
  const hosts = hostsOf({
    c: { 'shoal.http.host': 'shop.test' },
    b: { 'shoal.http.host': 'shop.test' },
    a: { 'shoal.http.host': 'shop.test,new.test' },
  });
  t.deepEqual(hosts, [
    ['a', ['new.test']],
    ['c', ['shop.test']],
  ]);
});

test('owned routes: services share a host by paths, but not with a route that passes TLS through', (t) => {
  const api = { 'shoal.http.host': 'shop.test', 'shoal.http.path': '/api' };
  t.is(hostsOf({ a: { 'shoal.http.host': 'shop.test' }, b: api }).length, 2);
  const tls = { 'shoal.http.host': 'shop.test', 'shoal.http.protocol': 'tls' };
  t.deepEqual(hostsOf({ a: tls, b: api }), [['a', ['shop.test']]]);
});
