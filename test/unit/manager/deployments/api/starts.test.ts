import test from 'ava';
import { oneOffOf } from '#manager/orchestrator/one-offs/spec.ts';
import type { DeploymentRequest } from '#proto/api/stacks.ts';
import { formatProblem } from '#proto/text/deployment-problems.ts';
import type { TaskId } from '#proto/types/ids.ts';
import type { Service } from '#proto/types/objects.ts';
import { TaskState } from '#proto/types/states.ts';
import { file, publishing, StackLab, secretReference, service } from './stack-lab.ts';

const START_FIRST = { UpdateConfig: { Order: 'start-first' } };
const SECOND_DIGEST = `sha256:${'2'.repeat(64)}`;

/** Opens a lab whose images have the volumes in `declared.paths`; without those, the lookup fails. */
async function openLab(paths?: string[]): Promise<StackLab & { declared: { paths: string[] | undefined } }> {
  const lab = Object.assign(await StackLab.open(), { declared: { paths } });
  Object.assign(lab.api.images, {
    volumesOf: async () => lab.declared.paths ?? Promise.reject(new Error('no answer')),
  });
  return lab;
}

function db(version: number, container: object = {}, more: object = {}): DeploymentRequest {
  return {
    Services: [
      service('db', { ...START_FIRST, container: { Env: [`V=${version}`], ...container }, ...more }),
    ],
  };
}

const COMPOSE = { Labels: { 'shoal.names': 'compose' } };
const withoutRestart = (version: number) => ({ ...db(version, {}, COMPOSE), MayEnd: ['shop_db'] });

function stored(lab: StackLab): Service {
  return lab.view.services.byName('shop_db') as Service;
}

function sources(lab: StackLab): (string | undefined)[] {
  return (stored(lab).spec.task.container.mounts ?? []).map(({ source }) => source);
}

function taskIds(lab: StackLab): TaskId[] {
  return lab.view.tasks.byService(stored(lab).id).map(({ id }) => id);
}

/** Ends the tasks of the service with exit code 0. */
async function exit(lab: StackLab): Promise<void> {
  const status = { state: TaskState.Complete, atMs: lab.store.nowMs, message: 'finished' };
  lab.store.write(taskIds(lab).map((taskId) => ({ kind: 'setTaskStatus', taskId, status })));
  await lab.settle();
}

test("a pre_start hook gets the anonymous volumes of its service, and those of the service's image", async (t) => {
  await using lab = await openLab(['/data']);
  const { Services } = db(
    1,
    { Mounts: [{ Type: 'volume', Target: '/cache' }] },
    { Labels: { 'shoal.hook.pre-start': 'a' } },
  );
  const request = { Services: [service('db-pre-start-1', { Mode: { ReplicatedJob: {} } }), ...Services] };
  t.notRegex((await lab.plan(request)).Warnings?.join() ?? '', /new volume/);
  await lab.deploy(request);
  const hook = lab.view.services.byName('shop_db-pre-start-1');
  t.is(sources(lab).length, 2);
  t.deepEqual(hook?.spec.task.container.mounts, stored(lab).spec.task.container.mounts);
});

test('the volume of an image and an anonymous one become followed volumes of each slot', async (t) => {
  await using lab = await openLab(['/var/lib/data/', 'cache']);
  const request = db(
    1,
    { Mounts: [{ Type: 'volume', Target: '/cache' }] },
    { Mode: { Replicated: { Replicas: 2 } } },
  );
  const { Warnings = [] } = await lab.plan(request);
  t.is(Warnings.length, 1);
  t.regex(Warnings.join(), /data at \/cache, \/var\/lib\/data outlives updates.*stops before its successor/);
  await lab.deploy(request);
  // Stored data depends on these names.
  t.deepEqual(sources(lab), ['shop_db-cache-bi9e3b-{{.Task.Slot}}', 'shop_db-data-5k9i40-{{.Task.Slot}}']);
  t.is([...lab.view.volumes.all()].filter(({ data }) => data?.nodeId).length, 4);
  t.is(stored(lab).spec.update?.order, 'stop-first');
  t.like(await lab.plan(request), { Unchanged: true, Warnings: [] });
});

test('a mount of the file wins over the image, and a scratch volume stays anonymous', async (t) => {
  await using lab = await openLab(['/a', '/b']);
  const scratch = {
    Type: 'volume',
    Target: '/b',
    VolumeOptions: { Labels: { 'shoal.volume.follow': 'false' } },
  };
  await lab.deploy(db(1, { Mounts: [{ Type: 'tmpfs', Target: '/a/' }, scratch] }));
  t.deepEqual(sources(lab), [undefined, undefined]);
  t.is(stored(lab).spec.update?.order, 'start-first');
});

test('an order start-first of the owner stays, and the plan says that two tasks write', async (t) => {
  await using lab = await openLab(['/data']);
  const request = { ...db(1), StartsFirst: ['shop_db'] };
  t.regex(
    (await lab.plan(request)).Warnings?.join('\n') ?? '',
    /^[^\n]*both write to it for a moment[^\n]*$/,
  );
  await lab.deploy(request);
  t.is(stored(lab).spec.update?.order, 'start-first');
  t.like([...lab.view.volumes.all()], [{ labels: { 'shoal.volume.overlap': 'true' } }]);
});

test('while the volumes of an image are unknown, the service keeps those that it has', async (t) => {
  await using lab = await openLab(['/data']);
  await lab.deploy(db(1));
  const before = sources(lab);
  lab.declared.paths = undefined;
  t.true((await lab.plan(db(1))).Unchanged);
  t.regex((await lab.plan(db(2))).Warnings?.join() ?? '', /VOLUMEs of image nginx:1 are unknown: no answer/);
  await lab.deploy(db(2));
  t.deepEqual(sources(lab), before);
});

test('an image without its former volume is a danger, and one inside a mount is said to hide the new files', async (t) => {
  await using lab = await openLab(['/data']);
  const request = db(1, {
    Mounts: [
      { Type: 'tmpfs', Target: '/app' },
      { Type: 'volume', Target: '/app/node_modules' },
    ],
  });
  await lab.deploy(request);
  lab.api.images.known.set('nginx:1', SECOND_DIGEST);
  lab.declared.paths = [];
  const { Dangers, Warnings = [] } = await lab.plan(request);
  t.regex(
    Dangers.map(formatProblem).join('\n'),
    /^[^\n]*is no longer used at \/data; its data stays\n[^\n]*tag nginx:1 has moved[^\n]*$/,
  );
  t.regex(Warnings.join(), /\/app\/node_modules keeps its files, which hide those of the new image/);
});

test('a task of 0.4.0 with a volume without a name stays until a real change, which adopts its data', async (t) => {
  await using lab = await openLab([]);
  await lab.deploy(db(1));
  const before = taskIds(lab);
  lab.declared.paths = ['/data'];
  t.is(await lab.deploy(db(1)), undefined);
  await lab.deploy(db(1, {}, { Labels: { team: 'a' } }));
  t.deepEqual(taskIds(lab), before);
  t.deepEqual((await lab.plan(db(2))).Dangers, []);
  const named = db(2, { Mounts: [{ Type: 'volume', Source: 'shop_data', Target: '/data' }] });
  t.regex((await lab.plan(named)).Dangers.map(formatProblem).join(), /the data at \/data is lost/);
  await lab.deploy(db(2));
  t.deepEqual((await lab.plan(db(3))).Dangers, []);
});

test('a job and a one-off task get no volume of a service', async (t) => {
  await using lab = await openLab(['/data']);
  const job = service('seed', { Mode: { ReplicatedJob: {} } });
  const request = { Services: [...db(1).Services, job] };
  t.regex(
    (await lab.plan(request)).Warnings?.join() ?? '',
    /seed: volumes: each run of the job starts with a new/,
  );
  await lab.deploy(request);
  t.is(lab.view.volumes.size, 1);
  const { spec, warnings } = oneOffOf(lab.view, stored(lab), {}, 'x');
  t.deepEqual([spec.task.container.mounts?.map(({ source }) => source), warnings], [[undefined], []]);
});

test('a finished step does not run again when its file loses "restart: on-failure"', async (t) => {
  await using lab = await openLab([]);
  await lab.deploy(db(1, {}, { ...COMPOSE, task: { RestartPolicy: { Condition: 'on-failure' } } }));
  await exit(lab);
  const before = taskIds(lab);
  await lab.deploy(withoutRestart(1));
  t.deepEqual(taskIds(lab), before);
  t.is(await lab.deploy(withoutRestart(1)), undefined);
  await lab.deploy(withoutRestart(2));
  t.is(stored(lab).spec.task.restart, undefined);
});

test('a server loses the condition on-failure with its file', async (t) => {
  await using lab = await openLab([]);
  await lab.deploy(db(1, {}, { ...publishing(8080), task: { RestartPolicy: { Condition: 'on-failure' } } }));
  await lab.deploy({ ...db(1, {}, publishing(8080)), MayEnd: ['shop_db'] });
  t.is(stored(lab).spec.task.restart, undefined);
});

test('an unset variable is refused only where the running stack has a value', async (t) => {
  await using lab = await openLab([]);
  const UnsetVariables = ['environment.URL', 'environment.MAIL', 'environment.NEW', 'command']
    .map((Key) => ({ Name: 'X', Service: 'shop_db', Key }))
    .concat({ Name: 'X', Service: '', Key: 'configs.site.content' });
  const request = (Env: string[], Args: string[], content: string): DeploymentRequest => ({
    ...db(1, { Env, Args }),
    Configs: [file('shop_site', content)],
    UnsetVariables,
  });
  await lab.deploy(request(['URL=http://db/', 'MAIL='], ['serve', '--all'], 'host a;'));
  t.deepEqual(await lab.problems(request(['URL=http://other/', 'MAIL=', 'NEW='], ['run'], 'host a;')), []);
  const { Problems } = await lab.plan(request(['URL=http:///', 'MAIL='], ['serve'], 'host ;'));
  t.deepEqual(
    Problems.map(({ Key }) => Key),
    ['environment.URL', 'command', 'configs.site.content'],
  );
});

test('a service of an inactive profile stays with its secret and network, also in a rollback', async (t) => {
  await using lab = await openLab([]);
  const tool = service('tool', {
    container: { Secrets: [secretReference('shop_key')] },
    task: { Networks: [{ Target: 'shop_tools' }] },
  });
  await lab.deploy({
    Services: [...db(1).Services, tool, service('old')],
    Secrets: [file('shop_key', 'k')],
    Networks: [{ Name: 'shop_tools', Driver: 'overlay' }],
  });
  for (const version of [2, 3]) await lab.deploy({ ...db(version), Inactive: ['shop_tool', 'shop_never'] });
  t.is((await lab.api.call('POST', '/shoal/stacks/shop/rollback')).status < 300, true);
  await lab.settle();
  t.deepEqual([...lab.view.services.all()].map(({ spec }) => spec.name).sort(), ['shop_db', 'shop_tool']);
  t.deepEqual(lab.contents('secret'), ['shop_key=k']);
  t.truthy(lab.view.networks.byName('shop_tools'));
});

test('only a service without a port leaves its restarts and its order to its role', async (t) => {
  await using lab = await openLab([]);
  const parts = { ...COMPOSE, ...START_FIRST };
  const Services = [service('seed', parts), service('web', { ...parts, ...publishing(8080) })];
  const names = Services.map(({ Name }) => Name);
  const request = { Services, MayEnd: names, Background: names };
  await lab.deploy(request);
  t.deepEqual(
    names
      .map((name) => lab.view.services.byName(name)?.spec)
      .map((spec) => [spec?.labels?.['shoal.by-role'], spec?.update?.order]),
    [
      ['restart,order', undefined],
      [undefined, 'start-first'],
    ],
  );
  t.true((await lab.plan(request)).Unchanged);
});

test('a service that was restarted until now keeps its task, whose exit with 0 is then final', async (t) => {
  await using lab = await openLab([]);
  await lab.deploy(db(1, {}, COMPOSE));
  const before = taskIds(lab);
  await lab.deploy(withoutRestart(1));
  await exit(lab);
  t.deepEqual(taskIds(lab), before);
});

test('a step that has finished under shoal.run-once loses that label without a run', async (t) => {
  await using lab = await openLab([]);
  await lab.deploy(db(1, {}, { Labels: { ...COMPOSE.Labels, 'shoal.run-once': 'true' } }));
  const before = taskIds(lab);
  await exit(lab);
  await lab.deploy(withoutRestart(1));
  t.deepEqual(
    [taskIds(lab), lab.view.deployments.byStack('shop').at(-1)?.status.result],
    [before, 'succeeded'],
  );
  t.is(stored(lab).spec.labels?.['shoal.run-once'], undefined);
});

test('a task keeps running with a config for .DS_Store that the client does not send', async (t) => {
  await using lab = await openLab([]);
  const withFiles = (...names: string[]): DeploymentRequest => {
    const Configs = names.map((name) => ({
      ConfigName: `shop_${name}`,
      File: { Name: `/init/${name}`, UID: '0', GID: '0', Mode: 0o444 },
    }));
    const files = names.map((name) => file(`shop_${name}`, name));
    return { ...db(1, { Mounts: [{ Type: 'tmpfs', Target: '/init' }], Configs }), Configs: files };
  };
  await lab.deploy(withFiles('1.sql', '.DS_Store'));
  const before = [taskIds(lab), lab.contents('config')];
  await lab.deploy(withFiles('1.sql'));
  t.deepEqual([taskIds(lab), lab.contents('config')], before);
});
