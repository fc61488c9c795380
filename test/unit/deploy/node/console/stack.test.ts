import test from 'ava';
import { commandLine } from '#deploy/console/model/format.ts';
import { revisionChanges } from '#deploy/console/model/stack/changes.ts';
import { abortCommand, rollBackCommand } from '#deploy/console/model/stack/commands.ts';
import {
  abortLines,
  aftermathOf,
  problemsOf,
  stackState,
  stagesOf,
  titleOf,
  tookText,
} from '#deploy/console/model/stack/deployments.ts';
import { graphOf } from '#deploy/console/model/stack/graph.ts';
import { type Edge, layOut, pathText } from '#deploy/console/model/stack/layout.ts';
import type { ServiceJson } from '#proto/api/docker.ts';
import type { RouteView } from '#proto/api/ingress.ts';
import type { ProblemView, ServiceStatusView } from '#proto/api/observing.ts';
import type { DeploymentStatusView } from '#proto/api/stacks.ts';
import type { VolumeView } from '#proto/api/volumes.ts';
import { SERVICE_SETTINGS } from '#proto/types/settings/table.ts';
import { STACK_LABEL } from '#proto/types/stacks.ts';
import fc from '#test/support/fast-check.ts';
import { commandOf } from '#test/support/shoal-command.ts';

const NONE = new Set<string>();

function edgesOf(text: string): Edge[] {
  return text.split(' ').map((pair) => ({ from: pair.replace(/>.*/, ''), to: pair.replace(/.*>/, '') }));
}

test('layout: routes come first, and a service that nothing needs stands beside what it needs', (t) => {
  const { places, columns } = layOut(
    edgesOf('host>web web>migrate migrate>db report>db db>data mail>queue'),
    new Set(['host']),
  );
  const found = Object.fromEntries([...places].map(([id, { column }]) => [id, column]));
  t.deepEqual(found, { host: 0, web: 1, mail: 1, migrate: 2, report: 2, queue: 2, db: 3, data: 4 });
  t.is(columns, 5);
  t.like(layOut([], NONE), { columns: 0, height: 0 });
});

test('layout: edges that need not cross do not', (t) => {
  const { places } = layOut(edgesOf('a>x b>y c>x'), NONE);
  t.deepEqual([...places.keys()], ['a', 'c', 'b', 'x', 'y']);
});

test('layout: in any graph, edges lead right, and no box covers another or a line', async (t) => {
  const end = fc.constantFrom(...'abcdefghij');
  const anyEdges = fc.array(fc.record({ from: end, to: end }), { maxLength: 25 });
  await fc.assert(
    fc.property(anyEdges, (edges) => {
      const { places, paths, height, columns } = layOut(edges, NONE);
      for (const { from, to, places: stops } of paths) {
        t.deepEqual([stops[0], stops.at(-1)], [places.get(from), places.get(to)]);
        t.true(stops.every(({ column }, at) => column === (stops[0]?.column ?? 0) + at));
      }
      const lanes = paths.flatMap((path) => path.places.slice(1, -1));
      for (const box of places.values()) {
        const isClear = (others: readonly (typeof box)[], distance: number): boolean =>
          others.every(
            (each) => each === box || each.column !== box.column || Math.abs(each.y - box.y) > distance,
          );
        t.true(isClear([...places.values()], 0.99) && isClear(lanes, 0.5));
        t.true(box.y > 0.49 && box.y < height - 0.49 && box.column >= 0 && box.column < columns);
      }
    }),
  );
});

test('layout: a cycle loses one edge, and a long edge passes the columns between', (t) => {
  t.is(layOut(edgesOf('a>b b>c c>a'), NONE).paths.length, 2);
  const places = [1, 2, 1].map((y, column) => ({ column, y }));
  t.is(pathText(places, 0.5), 'M0.5 1C0.75 1 0.75 2 1 2h0.5C1.75 2 1.75 1 2 1');
});

function serviceOf(name: string, dependsOn?: string): ServiceJson {
  const Labels = {
    [STACK_LABEL]: 'shop',
    ...(dependsOn && { [SERVICE_SETTINGS.dependsOn.label]: dependsOn }),
  };
  return { Spec: { Name: `shop_${name}`, Labels, TaskTemplate: { ContainerSpec: { Image: '' } } } } as never;
}

function stateOf(Name: string, Health: ServiceStatusView['Health'] = 'running'): ServiceStatusView {
  const stack = Name.startsWith('shop_') && { Stack: 'shop' };
  return {
    ID: Name,
    Name,
    ...stack,
    Project: 'default',
    Health,
    RunningTasks: Health === 'completed' ? 0 : 1,
    DesiredTasks: 2,
  };
}

test('graph: routes, ports, dependencies inside and outside the stack, and volumes', (t) => {
  const Hosts = [{ Host: 'shop.test', Address: 'https://shop.test/api' }];
  const volumeOf = (Name: string, Service: string): unknown => ({
    Name,
    State: 'node down',
    Node: 'w1',
    Users: [{ Service }],
  });
  const { boxes, needs } = graphOf({
    stack: 'shop',
    services: [
      serviceOf('web', 'db:healthy,auth,gone'),
      {
        ...serviceOf('db'),
        Endpoint: {
          Ports: [
            { PublishedPort: 5432, TargetPort: 1, Protocol: 'tcp' },
            { TargetPort: 1, Protocol: 'udp' },
          ],
        },
      },
      serviceOf('job'),
    ],
    routes: [{ Service: 'shop_web', Hosts, State: 'ready' } as unknown as RouteView],
    states: [
      stateOf('shop_web'),
      stateOf('shop_db'),
      stateOf('db'),
      stateOf('auth'),
      stateOf('shop_job', 'completed'),
    ],
    volumes: [volumeOf('shop_data', 'shop_db'), volumeOf('other', 'db')] as VolumeView[],
  });
  t.deepEqual(
    boxes.map(({ name, state, detail, href }) => [name, state.text, detail, href].join('|')),
    [
      'shop.test/api|ready|https|#/routes?q=shop.test',
      'web|running|1 of 2|#/services/shop_web',
      'port 5432|published|tcp|#/services/shop_db',
      'db|running|1 of 2|#/services/shop_db',
      'auth|running|1 of 2|#/services/auth',
      'gone|not found||#/services/gone',
      'data|node down|w1|#/volumes/shop_data',
      'job|completed||#/services/shop_job',
    ],
  );
  t.deepEqual(needs[2], {
    from: 'service shop_web',
    to: 'service shop_db',
    text: 'waits until db is healthy',
  });
  t.is(needs.length, 6);
});

test('stages: those before the current one are done, and going back claims none', (t) => {
  const tonesOf = (...args: Parameters<typeof stagesOf>): string =>
    stagesOf(...args)
      .map(({ tone }) => tone)
      .join();
  t.is(tonesOf('observing'), 'good,good,busy,neutral');
  t.is(tonesOf('waiting'), 'busy,neutral,neutral,neutral,neutral');
  t.deepEqual(stagesOf('going-back'), [{ label: 'Roll back', tone: 'busy', isCurrent: true }]);
});

test('a deployment has a title also without a message, and a duration only after its end', (t) => {
  const times = { CreatedAt: '2026-01-01T00:00:00Z', EndedAt: '2026-01-01T00:00:42Z' };
  const entry = { Deployment: 3, ...times, Changed: [{ Service: 'shop_web', Revision: 2 }] };
  t.deepEqual([entry, { ...entry, Restores: 1 }, { ...entry, Restores: 1, Message: 'Undo' }].map(titleOf), [
    'Change of shop_web',
    'Rollback to deployment 1',
    'Undo',
  ]);
  t.deepEqual([entry, { ...entry, Result: 'failed' } as const].map(tookText), [undefined, '42 s']);
});

test('an abort and a failure name the jobs whose work stays', (t) => {
  const steps = { migrate: 'done', web: 'updating', db: 'unchanged', mail: 'waiting' };
  const Services = Object.entries(steps).map(([Name, Step]) => ({ Name, Step }));
  const progress = { Deployment: 3, Services, JobsRun: ['migrate'] } as unknown as DeploymentStatusView;
  t.deepEqual(abortLines(progress), [
    'deployment 3: ends',
    '  web: is rolled back; if it is new and has no data, it is removed',
    '  migrate: has run, and its work is not undone',
  ]);
  t.deepEqual(aftermathOf(progress), []);
  t.deepEqual(aftermathOf({ ...progress, Result: 'failed' }), [
    'Not every service was rolled back.',
    'The work of these jobs is not undone: migrate.',
  ]);
});

test('a stack shows a failure before its deployment, and the problems that a node causes', (t) => {
  const Deployments = [{ Stack: 'shop', Number: 1, Stage: 'updating', Since: '' } as const];
  const textOf = (health: ServiceStatusView['Health']): string | undefined =>
    stackState('shop', { Deployments, Services: [stateOf('shop_web', health), stateOf('other', 'failing')] })
      ?.text;
  t.deepEqual([textOf('degraded'), textOf('failing')], ['deploying', 'failing']);
  const effect = { Stack: 'shop', Effects: [] } as unknown as ProblemView;
  const cause = { Effects: [effect, { ...effect, Stack: 'blog' }] } as unknown as ProblemView;
  t.deepEqual(problemsOf('shop', [cause]), [effect]);
});

test('differences need the revision before, and leave out the label that repeats the image', (t) => {
  const revisions = [2, 3].map((Revision) => ({
    Revision,
    CreatedAt: '',
    Spec: { Labels: { 'com.docker.stack.image': `a:${Revision}` }, Image: `a:${Revision}` },
  }));
  t.deepEqual(revisionChanges(revisions, 3), [{ Field: 'Image', Removed: ['a:2'], Added: ['a:3'] }]);
  t.is(revisionChanges(revisions, 2), undefined);
});

test('differences hide passwords, as plans do', (t) => {
  const revisions = [[], ['DB_PASSWORD=hunter2', 'DB=pg://app:hunter2@db']].map((Env, at) => ({
    Revision: at + 1,
    CreatedAt: '',
    Spec: { ContainerSpec: { Env } },
  }));
  t.deepEqual(revisionChanges(revisions, 2)?.[0]?.Added, ['DB_PASSWORD=(hidden)', 'DB=pg://app:(hidden)@db']);
});

test('shoal accepts the commands of the actions', (t) => {
  const commands = [rollBackCommand('shop', undefined), rollBackCommand('shop', 4), abortCommand('shop')];
  t.deepEqual(
    commands.map((words) => commandOf(commandLine(words))?.args),
    [['shop'], ['shop', '4'], ['shop']],
  );
});
