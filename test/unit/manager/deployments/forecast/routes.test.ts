import test from 'ava';
import type { PlanView } from '#proto/api/plans.ts';
import { lossRow, nodeLossOf } from '#proto/text/plans/node-loss.ts';
import { planLines } from '#proto/text/plans/plan-lines.ts';
import { TaskState } from '#proto/types/states.ts';
import { placeTask, taskStatusIs } from '#test/support/store-changes.ts';
import { ApiLab, membersOf, node, SELF, web } from '../../api/lab.ts';

function request(Method: string, Path: string, body: object): object {
  return { Method, Path, Body: JSON.stringify(body) };
}

test('plan: a stack is created on paper; later requests see what earlier ones created', async (t) => {
  await using lab = await ApiLab.open();
  const secret = request('POST', '/secrets/create', { Name: 'key', Data: 'YQ==' });
  const first = await lab.call('POST', '/shoal/plan', { Requests: [secret], RepliesOnly: true });
  const { ID } = JSON.parse((first.body as PlanView).Replies[0] as string) as { ID: string };
  const Secrets = [{ SecretID: ID, SecretName: 'key', File: { Name: 'key', UID: '0', GID: '0', Mode: 292 } }];
  const service = web({
    TaskTemplate: { ContainerSpec: { Image: 'nginx:1', Secrets }, Networks: [{ Target: 'shop' }] },
  });
  const Requests = [
    secret,
    request('POST', '/networks/create', { Name: 'shop', Driver: 'overlay' }),
    request('POST', '/services/create', service),
  ];
  const { status, body } = await lab.call('POST', '/shoal/plan', { Requests });
  t.is(status, 200, JSON.stringify(body));
  const { Objects, Services } = body as PlanView;
  t.deepEqual(Objects, [
    { Kind: 'network', Name: 'shop', Action: 'create' },
    { Kind: 'secret', Name: 'key', Action: 'create' },
  ]);
  t.deepEqual(Services, [
    {
      Name: 'web',
      Action: 'create',
      Tasks: [{ Name: 'web.1', Action: 'create', To: 'local-manager' }],
      Kept: 0,
    },
  ]);
  t.deepEqual([...lab.view.services.all(), ...lab.view.secrets.all()], [], 'the cluster is unchanged');
});

test('plan: a created object keeps its id in later plans, although the cluster has changed in between', async (t) => {
  await using lab = await ApiLab.open();
  const body = {
    Requests: [request('POST', '/secrets/create', { Name: 'key', Data: 'YQ==' })],
    RepliesOnly: true,
  };
  const before = await lab.call('POST', '/shoal/plan', body);
  t.is((await lab.call('POST', '/configs/create', { Name: 'other', Data: 'YQ==' })).status, 201);
  t.deepEqual((await lab.call('POST', '/shoal/plan', body)).body, before.body);
});

test('plan: unknown objects and requests that do more than write to the store are refused', async (t) => {
  await using lab = await ApiLab.open();
  const statusOf = async (body: object): Promise<number> =>
    (await lab.call('POST', '/shoal/plan', body)).status;
  t.is(await statusOf({ NodesDown: ['nowhere'] }), 404);
  t.is(await statusOf({ Requests: [request('DELETE', '/services/web', {})] }), 404);
  t.is(await statusOf({ Requests: [request('DELETE', '/nodes/local-manager', {})] }), 501);
});

/** Three managers, and a service with a task on `m2`. */
async function threeManagers(isThirdReachable = true): Promise<ApiLab> {
  const lab = await ApiLab.open();
  Object.assign(
    lab.manager.consensus,
    membersOf({ id: SELF }, { id: 'm2' }, { id: 'm3', reachable: isThirdReachable }),
  );
  const asManager = { spec: { role: 'manager', availability: 'active' }, role: 'manager' } as const;
  await lab.write(node('m2', asManager), node('m3', asManager));
  const task = await placeTask(lab.opened, { service: await lab.create(web()), slot: 1, node: 'm2' });
  await lab.write(taskStatusIs(task, TaskState.Running));
  return lab;
}

async function planned(lab: ApiLab, body: object): Promise<string> {
  const reply = await lab.call('POST', '/shoal/plan', body);
  return reply.status === 200 ? planLines(reply.body as PlanView).join('\n') : JSON.stringify(reply.body);
}

test('what-if: one of three managers fails, its task moves and no further manager may fail', async (t) => {
  await using lab = await threeManagers();
  t.regex(
    await planned(lab, { NodesDown: ['m2'] }),
    /^2 of 3 managers .* no further one may fail\.\n.*\n {2}web\.1: move from m2 to /,
  );
  t.is(await planned(lab, {}), 'Nothing changes.');
});

test('what-if: two of three managers fail, the quorum is lost and no task moves', async (t) => {
  await using lab = await threeManagers();
  const text = await planned(lab, { NodesDown: ['m2', 'm3'] });
  t.regex(
    text,
    /^The quorum is lost: 1 of 3 managers would be reachable and 2 are needed; not reachable: m2 .*, m3 /,
  );
  t.regex(text, /\n {2}web\.1: lost with m2: the managers have no quorum$/);
});

test('what-if: a manager is unreachable already, the failure of another loses the quorum', async (t) => {
  await using lab = await threeManagers(false);
  t.regex(await planned(lab, { NodesDown: ['m2'] }), /^The quorum is lost/);
});

test('plan: a demotion warns of the managers that remain, and is refused if it loses the quorum', async (t) => {
  const demote = async (lab: ApiLab): Promise<string> => {
    const { id, version } = [...lab.view.nodes.all()].find((each) => each.id === 'm2') ?? t.fail();
    const spec = { Role: 'worker', Availability: 'active' };
    const text = await planned(lab, {
      Requests: [request('POST', `/nodes/${id}/update?version=${version}`, spec)],
    });
    t.is(lab.view.nodes.get(id)?.spec.role, 'manager');
    return text;
  };
  await using healthy = await threeManagers();
  t.regex(await demote(healthy), /^2 of 2 managers .* no further one may fail/);
  await using reduced = await threeManagers(false);
  t.regex(await demote(reduced), /loss of quorum/);
});

async function rowOf(lab: ApiLab, name: string): Promise<string[]> {
  const { body } = await lab.call('POST', '/shoal/plan', { NodesDown: [name] });
  return lossRow(nodeLossOf(name, body as PlanView));
}

test('what-if: the table tells a node that may fail from one that takes the quorum along', async (t) => {
  await using healthy = await threeManagers();
  t.deepEqual(await rowOf(healthy, 'm2'), ['m2', 'ok', 'ok', 'ok', 'ok', 'ok']);
  await using reduced = await threeManagers(false);
  t.deepEqual(await rowOf(reduced, 'm2'), ['m2', 'LOST', '1 not replaced', 'ok', 'ok', 'ok']);
});
