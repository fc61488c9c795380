import test from 'ava';
import { withChainedMakers } from '#manager/access/login/holdings.ts';
import { taskCallerOf } from '#manager/access/tasks/services.ts';
import { findProblems } from '#manager/observe/status/problems/find.ts';
import { makerOfSocket, socketKeyOf } from '#manager/projects/makers.ts';
import { scopedView } from '#manager/projects/scoped-view.ts';
import type { CodeView, HoldingView } from '#proto/api/access.ts';
import { caller as converter } from '#proto/convert/access/caller.ts';
import { type Action, ADMINISTRATOR, lackOfRight } from '#proto/http/access.ts';
import { rolesText } from '#proto/text/access.ts';
import type { Caller } from '#proto/types/access/caller.ts';
import { callerOf } from '#test/support/routes.ts';
import { placeTask } from '#test/support/store-changes.ts';
import { SELF } from '../../api/lab.ts';
import { ProjectLab, spec } from '../../projects/lab.ts';
import { inDefault, LoginLab } from './lab.ts';

async function administrator(lab: LoginLab, Name: string): Promise<Caller> {
  const { Code } = await lab.must('POST', '/users', { Name, Administrator: true });
  return await lab.callerBy({ Invitation: Code });
}

function token(
  lab: LoginLab,
  Name: string,
  maker: Caller,
  rights: object = { Administrator: true },
): Promise<CodeView> {
  return lab.must('POST', '/tokens', { Name, ...rights }, maker);
}

/** Returns the roles that a token gives to a new login, or the status of the refusal. */
async function rolesOf(lab: LoginLab, { Code }: CodeView): Promise<string | number> {
  const { status, body } = await lab.logIn({ Token: Code });
  return status === 200 ? rolesText(body as HoldingView) : status;
}

/** Creates or updates a service with a socket, and returns a function that tells the role of a task of that spec. */
async function socket(lab: LoginLab, name: string, maker: Caller, parts: Parameters<typeof spec>[1] = {}) {
  const { api } = lab;
  const present = api.view.services.byName(name);
  const target = present ? `/services/${name}/update?version=${present.version}` : '/services/create';
  api.caller = maker;
  const { status, body } = await api.call(
    'POST',
    target,
    spec(name, { labels: { 'shoal.api': 'deployer' }, ...parts }),
  );
  if (status >= 300) throw new Error(JSON.stringify(body));
  const service = api.view.services.byName(name)?.id ?? '';
  const taskId = await placeTask(api.opened, { service, slot: api.view.tasks.size + 1, node: SELF });
  const caller = () => taskCallerOf(api.view, { taskId, nodeId: SELF });
  return Object.assign(() => caller()?.rights.grants[0]?.role, { asCaller: caller });
}

async function open(): Promise<LoginLab> {
  const lab = await LoginLab.open();
  await lab.api.call('POST', '/shoal/projects/default/update', { Exceptions: ['managers'] });
  return lab;
}

async function holdings(lab: LoginLab, name: string): Promise<string[]> {
  const all = await lab.must<HoldingView[]>('GET', `/users/${name}/holdings`);
  return all.map(({ Kind, Name, Limited }) => `${Kind} ${Name}${Limited ? ' limited' : ''}`).sort();
}

test('removal: tokens, their tokens and logins, invitations and sockets end with their maker, also for a namesake', async (t) => {
  await using lab = await open();
  const ann = await administrator(lab, 'ann');
  const first = await token(lab, 'first', ann);
  const login = await lab.callerBy({ Token: first.Code });
  const second = await token(lab, 'second', login);
  const ofCluster = await token(lab, 'other', ADMINISTRATOR);
  const invitation = await lab.must('POST', '/users', { Name: 'new', Administrator: true }, ann);
  const byToken = await socket(lab, 'tool', login);
  const bySocket = await socket(lab, 'child', byToken.asCaller() as Caller);
  const other = await socket(lab, 'other', ADMINISTRATOR);
  t.deepEqual([await rolesOf(lab, second), byToken(), bySocket()], ['administrator', 'deployer', 'deployer']);
  t.deepEqual(await holdings(lab, 'ann'), [
    ...['certificate ann', 'invitation new', 'socket child', 'socket tool'],
    ...['token token:first', 'token token:second'],
  ]);
  await lab.must('DELETE', '/users/ann');
  await administrator(lab, 'ann');
  t.deepEqual([await rolesOf(lab, first), await rolesOf(lab, second)], [401, 401]);
  t.is((await lab.logIn({ Invitation: invitation.Code })).status, 401);
  t.deepEqual([lab.current(login.credential), byToken(), bySocket()], [undefined, undefined, undefined]);
  t.deepEqual([await rolesOf(lab, ofCluster), other()], ['administrator', 'deployer']);
});

test('a maker who loses a role takes it from tokens, their logins, invitations and sockets', async (t) => {
  await using lab = await open();
  const ann = await administrator(lab, 'ann');
  const made = await token(lab, 'ci', ann);
  const login = await lab.callerBy({ Token: made.Code });
  const invitation = await lab.must('POST', '/users', { Name: 'new', Administrator: true }, ann);
  const role = await socket(lab, 'tool', ann);
  await lab.must('POST', '/users/ann/roles', { Administrator: false, ...inDefault('viewer') });
  t.deepEqual([await rolesOf(lab, made), role()], ['viewer in default', 'viewer']);
  t.false(lab.current(login.credential)?.rights.isAdministrator);
  t.is((await lab.logIn({ Invitation: invitation.Code })).status, 401);
  t.deepEqual(
    (await holdings(lab, 'ann')).filter((each) => each.endsWith('limited')),
    ['socket tool limited', 'token token:ci limited'],
  );
});

test('hand-over: tokens and sockets pass to a user who has their roles, and then end with that user', async (t) => {
  await using lab = await open();
  const ann = await lab.user('ann', 'deployer');
  await lab.user('bob', 'deployer');
  await lab.user('vic', 'viewer');
  const made = await token(lab, 'ci', ann, inDefault('deployer'));
  const login = await lab.callerBy({ Token: made.Code });
  const role = await socket(lab, 'tool', ann);
  const { version } = lab.api.view;
  const refusal = await lab.call('POST', '/users/ann/hand-over', { To: 'vic' });
  t.regex(JSON.stringify(refusal.body), /vic lacks a role of token:ann\/ci, the socket of service tool/);
  t.is((await lab.call('POST', '/users/ann/hand-over', { To: 'nobody' })).status, 404);
  t.is(lab.api.view.version, version);
  await lab.must('POST', '/users/ann/hand-over', { To: 'bob' });
  await lab.must('DELETE', '/users/ann');
  t.deepEqual([await rolesOf(lab, made), role()], ['deployer in default', 'deployer']);
  t.deepEqual(
    [lab.current(login.credential)?.name, lab.current(ann.credential)],
    ['token:bob/ci', undefined],
  );
  await lab.must('DELETE', '/users/bob');
  t.deepEqual([await rolesOf(lab, made), role()], [401, undefined]);
});

test('a socket stays with whoever chose its code: scaling and restarts do not take it over', async (t) => {
  await using lab = await open();
  const ann = await lab.user('ann', 'deployer');
  const original = await socket(lab, 'tool', ADMINISTRATOR);
  const container = { Args: ['of ann'] };
  await socket(lab, 'tool', ann, { container });
  await lab.must('DELETE', '/users/ann');
  const restarted = await socket(lab, 'tool', ADMINISTRATOR, {
    container,
    replicas: 2,
    task: { ForceUpdate: 1 },
  });
  t.deepEqual([original(), restarted()], ['deployer', undefined]);
  await lab.user('bob', 'deployer');
  await lab.must('POST', '/users/ann/hand-over', { To: 'bob' });
  t.is(restarted(), 'deployer');
});

/** Leaves what release 0.6.0 has stored. */
async function forgetMakers({ api }: LoginLab): Promise<void> {
  for (const { maker: _, ...credential } of [...api.view.credentials.all()])
    await api.write({ kind: 'putCredential', credential });
  for (const { id } of api.view.owners.byIdPrefix('socket/'))
    await api.write({ kind: 'delete', table: 'owner', id });
}

test('rows of 0.6.0: tokens and sockets end with the user of the recorded name, also with one who is removed already', async (t) => {
  await using lab = await open();
  const [ann, bob] = [await administrator(lab, 'ann'), await administrator(lab, 'bob')];
  const [ofAnn, ofBob] = [await token(lab, 'of-ann', ann), await token(lab, 'of-bob', bob)];
  const chained = await token(lab, 'chained', await lab.callerBy({ Token: ofAnn.Code }));
  const ofRoot = await token(lab, 'of-root', { ...ADMINISTRATOR, name: 'unix:root' });
  const sockets = [await socket(lab, 'of-ann', ann), await socket(lab, 'of-bob', bob)];
  await forgetMakers(lab);
  const state = async () => [
    ...[await rolesOf(lab, ofAnn), await rolesOf(lab, chained), await rolesOf(lab, ofBob)],
    ...sockets.map((role) => role()),
  ];
  const all = 'administrator';
  t.deepEqual(await state(), [all, all, all, 'deployer', 'deployer']);
  t.like(withChainedMakers(lab.api.view), [{ name: 'token:chained', maker: { name: 'ann' } }]);
  await lab.api.write({ kind: 'delete', table: 'user', id: 'bob' });
  await lab.api.opened.clock.advance(1_000);
  await administrator(lab, 'bob');
  t.deepEqual(await state(), [all, all, 401, 'deployer', undefined]);
  await lab.must('DELETE', '/users/ann');
  await lab.must('POST', '/users/bob/hand-over', { To: 'bob' });
  t.deepEqual(await state(), [401, 401, all, undefined, 'deployer']);
  t.is(await rolesOf(lab, ofRoot), all);
});

test('a deployment gives its maker to the sockets whose code it changes, and to no others', async (t) => {
  await using lab = await ProjectLab.open();
  const labels = { 'shoal.api': 'viewer' };
  for (const name of ['unix:ann', 'unix:bob']) {
    lab.api.caller = { ...ADMINISTRATOR, name };
    const changed = spec('cart_changed', { labels, container: { Args: [name] } });
    await lab.deploy({ Services: [spec('cart_same', { labels }), changed] }, 'cart');
  }
  const makers = [...lab.view.services.all()].map(
    (row) => `${row.spec.name} ${makerOfSocket(lab.view, row.spec).name}`,
  );
  t.deepEqual(makers.sort(), ['cart_changed unix:bob', 'cart_same unix:ann']);
  t.true([...lab.view.services.all()].every((row) => lab.view.owners.get(socketKeyOf(row.spec))));
});

test('a refusal names the maker if the right was lost with the maker, also on another node', async (t) => {
  await using lab = await open();
  const ann = await administrator(lab, 'ann');
  const login = await lab.callerBy({ Token: (await token(lab, 'ci', ann)).Code });
  const { asCaller } = await socket(lab, 'tool', ann);
  await lab.must('POST', '/users/ann/roles', { Administrator: false });
  const refusal = (caller: Caller | undefined, action: Action): string =>
    lackOfRight(converter.fromWire(converter.toWire(caller as Caller)), action, 'it').message;
  const handOver = /maker ann .*"shoal user hand-over ann USER"/;
  t.regex(refusal(asCaller(), 'deploy'), handOver);
  t.regex(refusal(lab.current(login.credential), 'administer'), handOver);
  t.regex(refusal(asCaller(), 'exec'), /the label shoal\.api=operator/, 'the socket never had this right');
});

test('status: reports a socket that has lost rights with its maker, until it is handed over', async (t) => {
  await using lab = await open();
  await administrator(lab, 'bob');
  await socket(lab, 'tool', await administrator(lab, 'ann'));
  const viewer = callerOf('vic', { default: 'viewer' });
  const reported = (): string[] =>
    findProblems({ view: scopedView(lab.api.view, viewer, 'view'), nowMs: 0 })
      .filter(({ kind }) => kind === 'socket-limited')
      .map(({ level, subject, next }) => `${level} ${subject.name}: ${next}`);
  t.deepEqual(reported(), []);
  await lab.must('POST', '/users/ann/roles', { Administrator: false, ...inDefault('viewer') });
  t.deepEqual(reported(), ['warning tool: shoal user hand-over ann USER']);
  await lab.must('DELETE', '/users/ann');
  t.deepEqual(reported(), ['error tool: shoal user hand-over ann USER']);
  await lab.must('POST', '/users/ann/hand-over', { To: 'bob' });
  t.deepEqual(reported(), []);
});
