import test from 'ava';
import { actionName, isRecorded } from '#agent/audit/actions.ts';
import { Auditor } from '#agent/audit/auditor.ts';
import { nodeRoutes } from '#deploy/node/api.ts';
import { operatorRoutes } from '#manager/api/operator.ts';
import { clusterRoutes } from '#manager/features/routes.ts';
import { invalid } from '#proto/base/errors.ts';
import { ADMINISTRATOR, anonymousAt, mayTake, unauthenticated } from '#proto/http/access.ts';
import { answerCall } from '#proto/http/call.ts';
import { type RequestLine, type Route, route } from '#proto/http/router.ts';
import { type ApiHandler, type ApiRequest, emptyReply, json } from '#proto/http/types.ts';
import type { AuditFacts, AuditRecord } from '#proto/types/access/audit.ts';
import type { Caller } from '#proto/types/access/caller.ts';
import { callerOf } from '#test/support/routes.ts';

const ANN = callerOf('ann', { shop: 'deployer' });
const STRANGER = anonymousAt('192.0.2.9');
const WEB = { object: 'web', project: 'shop' };
const ok: ApiHandler = () => emptyReply();

type Added = AuditRecord & { readonly series: string };

/** A node that knows the service `id1`, and learns of `id2` when it catches up. */
function auditedNode(routes: readonly Route[]) {
  const added: Added[] = [];
  const services = new Map<string, AuditFacts>([['id1', WEB]]);
  const audit = new Auditor({
    records: {
      add: (series, record) => added.push({ series, ...record }),
      read: () => Promise.resolve([]),
      copiesFor: () => undefined as never,
    },
    describe: (kind, ref) => (kind === 'service' ? services.get(ref) : undefined),
    catchUp: async () => void services.set('id2', { object: 'new', project: 'shop' }),
    clock: { wallMs: () => 0 },
  });
  const send = async (caller: Caller, line: string): Promise<Added[]> => {
    const [method = '', target = ''] = line.split(' ');
    const call = { caller, method, target, headers: {}, body: Buffer.alloc(0) };
    await answerCall({ routes, permits: mayTake, audit }, call, new AbortController().signal);
    await audit[Symbol.asyncDispose]();
    return added.splice(0);
  };
  return { send, services, added };
}

test('change: the record has the name and project of the object, also if the request removes it', async (t) => {
  const remove: ApiHandler = () => json(node.services.delete('id1'));
  const node = auditedNode([route('DELETE /services/{id}', 'deploy', remove)]);
  t.deepEqual(await node.send(ANN, 'DELETE /v1.44/services/id1?password=x'), [
    {
      series: 'changes',
      Time: '1970-01-01T00:00:00.000Z',
      ...{ User: 'ann', Credential: 'ann-credential', Address: '127.0.0.1' },
      ...{ Action: 'service.remove', Object: 'web', Project: 'shop', Result: 'ok', Status: 200 },
    },
  ]);
});

test('creation through a follower: the record waits until the follower knows the object', async (t) => {
  const forwarded = {
    kind: 'bytes',
    status: 201,
    contentType: 'x',
    body: Buffer.from('{"ID":"id2"}'),
  } as const;
  const { send } = auditedNode([route('POST /services/create', 'deploy', () => forwarded)]);
  t.like(await send(ANN, 'POST /services/create'), [
    { Action: 'service.create', Object: 'new', Project: 'shop' },
  ]);
});

test('refusals and failures: are recorded apart from changes, without their messages', async (t) => {
  const { send } = auditedNode([
    route('GET /services/{id}', 'view', ok),
    route('POST /services/{id}/update', 'deploy', () => Promise.reject(invalid('bad value s3cret'))),
  ]);
  const failed = await send(ANN, 'POST /services/id1/update');
  t.like(failed, [{ series: 'failures', Result: 'failed', Status: 400, Object: 'web' }]);
  t.notRegex(JSON.stringify(failed), /s3cret/);
  t.like(await send(callerOf('bob'), 'GET /services/id1'), [
    { series: 'failures', Result: 'refused', Project: 'shop' },
  ]);
  t.like(await send(STRANGER, 'GET /services/id1'), [
    { series: 'anonymous', Status: 401, Object: 'id1', Project: '' },
  ]);
  t.like(await send(STRANGER, 'GET /no/such'), [{ Action: 'unknown', Object: '', Address: '192.0.2.9' }]);
  t.deepEqual(await send(ANN, 'GET /services/id1'), []);
});

test('login: is recorded with its user if it fails or yields a credential', async (t) => {
  const login: ApiHandler = ({ query, note }) => {
    note({ user: 'ann' });
    if (query.has('wrong')) throw unauthenticated();
    if (query.has('done')) note({ credential: 'c9' });
    return emptyReply();
  };
  const { send } = auditedNode([route('POST /shoal/access/login', 'login', login)]);
  const logIn = (query: string) => send(STRANGER, `POST /shoal/access/login?${query}`);
  t.like(await logIn('done'), [{ series: 'changes', Action: 'login', User: 'ann', Credential: 'c9' }]);
  t.like(await logIn('wrong'), [{ series: 'anonymous', User: 'ann', Result: 'refused' }]);
  t.deepEqual(await logIn('pending'), []);
});

test('names: pasted tokens and passwords in URLs are masked, and long text is cut', async (t) => {
  const { send } = auditedNode([route('DELETE /things/{id}', 'deploy', ok)]);
  for (const [given, kept] of [
    [`shoal_token_${'a'.repeat(300)}`, 'shoal_token_***'],
    ['SWMTKN-1-abc-def', 'SWMTKN-***'],
    ['https:%2F%2Fann:s3cret@example.com', 'https://***@example.com'],
    ['shoal_web', 'shoal_web'],
    ['x'.repeat(5_000), `${'x'.repeat(200)}...`],
  ])
    t.like(await send(ANN, `DELETE /things/${given}`), [{ Object: kept }]);
});

test('connection of a build client: has no record, but each of its builds has one', async (t) => {
  const requests: ApiRequest[] = [];
  const connect: ApiHandler = (request) => {
    requests.push(request);
    return { kind: 'hijacked' };
  };
  const { send, added } = auditedNode([route('POST /grpc', 'build', connect)]);
  t.deepEqual(await send(ADMINISTRATOR, 'POST /grpc'), []);
  requests[0]?.recordCall?.('shop/a', 200);
  requests[0]?.recordCall?.('blog/b', 403);
  t.like(added, [
    { series: 'changes', Action: 'build', Object: 'shop/a', Result: 'ok' },
    { series: 'failures', Object: 'blog/b', Result: 'refused' },
  ]);
});

test('actions: are named after the object and the verb', (t) => {
  const names: Readonly<Record<RequestLine, string>> = {
    'POST /services/{id}/update': 'service.update',
    'POST /shoal/stacks/{name}/deployments': 'stack.deploy',
    'POST /containers/{id}/exec': 'container.exec',
    'PUT /containers/{id}/archive': 'container.archive.write',
    'POST /shoal/access/users': 'user.create',
    'DELETE /shoal/access/credentials/{id}': 'credential.remove',
    'POST /shoal/backup': 'backup.read',
    'GET /containers/{id*}/json': 'container.read',
  };
  for (const [line, name] of Object.entries(names)) t.is(actionName({ line: line as RequestLine }), name);
});

test('routes: only those that change nothing go without a record, whatever the query says', (t) => {
  const unused: never = new Proxy(() => undefined, { get: () => unused, apply: () => unused }) as never;
  const routes = [...nodeRoutes(unused), ...clusterRoutes(unused), ...operatorRoutes(unused)];
  const unrecorded = (query: string): string[] =>
    routes
      .filter((each) => !/^(GET|HEAD) /.test(each.line) && !isRecorded(each, new URLSearchParams(query)))
      .map(({ line }) => line)
      .sort();
  const always = [
    ...['POST /auth', 'POST /containers/{id}/resize', 'POST /containers/{id}/wait', 'POST /exec/{id}/resize'],
    ...['POST /grpc', 'POST /session', 'POST /shoal/builders/{id}/connect'],
    ...['POST /shoal/images/check', 'POST /shoal/plan', 'POST /shoal/stacks/{name}/plan'],
  ];
  t.deepEqual(unrecorded(''), always);
  t.deepEqual(
    unrecorded('dry-run=1'),
    [
      ...always,
      'POST /shoal/stacks/{name}/rollback',
      ...['restart', 'start', 'stop'].map((verb) => `POST /shoal/services/{id}/${verb}`),
    ].sort(),
  );
});
