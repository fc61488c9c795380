import test from 'ava';
import { taskOomScoreAdjOf } from '#agent/exec/container/oom-score.ts';
import { SERVICE_SETTINGS } from '#proto/types/settings/table.ts';
import type { ContainerSpec, LabelMap, Mount, TaskSpec } from '#proto/types/specs.ts';

const COMPOSE: LabelMap = { [SERVICE_SETTINGS.nameRules.label]: 'compose' };
const VOLUME: Mount = { type: 'volume', source: 'data', target: '/data' };

function scoreOf(container: Partial<ContainerSpec>, serviceLabels = COMPOSE): number | undefined {
  const task = { container: { image: 'web:1', ...container } } as TaskSpec;
  return taskOomScoreAdjOf({ task, serviceLabels });
}

test('oom score: a task that writes to a named volume or a bind mount is killed last', (t) => {
  t.is(scoreOf({ mounts: [VOLUME] }), 0);
  t.is(scoreOf({ mounts: [{ type: 'bind', source: '/srv/db', target: '/data' }] }), 0);
});

test('oom score: read-only mounts, anonymous volumes, tmpfs and sockets are no data', (t) => {
  const mounts: Mount[] = [
    { ...VOLUME, readOnly: true },
    { type: 'volume', target: '/cache' },
    { type: 'tmpfs', target: '/tmp' },
    { type: 'bind', source: '/var/run/docker.sock', target: '/docker.sock' },
  ];
  t.is(scoreOf({ mounts }), 500);
});

test('oom score: an explicit value wins', (t) => {
  t.deepEqual([scoreOf({ oomScoreAdj: -5 }), scoreOf({ oomScoreAdj: 7, mounts: [VOLUME] })], [-5, 7]);
});

test('oom score: a task outside shoal deploy has only its explicit value', (t) => {
  t.deepEqual([scoreOf({}, {}), scoreOf({ oomScoreAdj: 7 }, {})], [undefined, 7]);
});
