import test from 'ava';
import { followersOf, stagesOf } from '#deploy/cli/lifecycle/order.ts';
import type { ServiceJson } from '#proto/api/docker.ts';

function service(Name: string, Mounts: readonly object[] = []): ServiceJson {
  return { Spec: { Name, Mode: {}, TaskTemplate: { ContainerSpec: { Mounts } } } } as ServiceJson;
}

test('services with data restart one at a time, but start together', (t) => {
  const data = [{ Type: 'volume', Target: '/data' }];
  const all = [service('etcd1', data), service('etcd2', data), service('web'), service('worker')];
  const names = (verb: 'start' | 'restart') =>
    stagesOf(verb, all, all)
      .map((stage) => stage.map(({ Spec }) => Spec.Name).join())
      .filter(Boolean);
  t.deepEqual(names('restart'), ['web,worker', 'etcd1', 'etcd2']);
  t.deepEqual(names('start'), ['etcd1,etcd2,web,worker']);
});

test('a restart takes the running services along that follow it, also through others', (t) => {
  const after = (Name: string, other: string, more = {}): ServiceJson => {
    const { Spec } = service(Name);
    return {
      ...more,
      Spec: { ...Spec, Labels: { 'shoal.depends-on': other, 'shoal.restart-with': other } },
    } as never;
  };
  const db = service('db');
  const all = [
    after('a', 'b'),
    after('b', 'db'),
    db,
    after('off', 'db', { Stopped: true }),
    service('other'),
  ];
  const stages = stagesOf('restart', [db, ...followersOf([db], all)], all);
  t.deepEqual(
    stages.flat().map(({ Spec }) => Spec.Name),
    ['db', 'b', 'a'],
  );
});
