import test from 'ava';
import { matcherOf } from '#agent/audit/search.ts';
import { auditService } from '#manager/access/audit/merge.ts';
import { describeObject } from '#manager/access/audit/objects.ts';
import { auditRoutes } from '#manager/access/audit/routes.ts';
import type { AuditView } from '#proto/api/observing.ts';
import { ShoalError } from '#proto/base/errors.ts';
import type { AuditQuery } from '#proto/gen/shoal.ts';
import { ADMINISTRATOR, mayTake } from '#proto/http/access.ts';
import type { AuditSource } from '#proto/http/audit.ts';
import { answerCall } from '#proto/http/call.ts';
import { decode, encode } from '#proto/rpc/codec.ts';
import type { RpcDialer } from '#proto/rpc/types.ts';
import { type AuditRecord, newestRecords } from '#proto/types/access/audit.ts';
import { auditRecord } from '#test/support/audit.ts';
import { callerOf } from '#test/support/routes.ts';
import { settlePromises, VirtualClock } from '#test/support/virtual-clock.ts';
import { ApiLab, membersOf, node, SELF, web } from '../../api/lab.ts';

function sourceOf(...records: AuditRecord[]): AuditSource {
  return { read: async (query) => newestRecords(records.filter(matcherOf(query)), query.limit) };
}

const OWN = sourceOf(auditRecord(1, { Project: 'default' }), auditRecord(3, { Project: '' }));
const OTHER = sourceOf(
  auditRecord(2, { Project: 'blog' }),
  auditRecord(4, { Project: 'default', User: 'bob' }),
);

/** Returns a function that asks the first of some managers. The others have the given records. */
function askerOf(lab: ApiLab, others: Readonly<Record<string, AuditSource>>, clock = new VirtualClock()) {
  const client = (_service: string, addr: string): unknown => ({
    read: (query: AuditQuery, { signal }: { signal: AbortSignal }) =>
      auditService({ audit: others[addr.replace(':2377', '')] } as never).read(
        decode('AuditQuery', encode('AuditQuery', query)),
        { peerAddr: '', signal },
      ),
  });
  const members = membersOf(...[SELF, ...Object.keys(others)].map((id) => ({ id })));
  const manager = {
    ...lab.manager,
    consensus: { ...lab.manager.consensus, ...members },
    dialer: { client } as RpcDialer,
  };
  const routes = auditRoutes({
    manager: () => lab.noManager ?? manager,
    clock,
    audit: OWN,
    hostname: () => 'here',
  });
  return async (query = '', caller = ADMINISTRATOR) => {
    const call = {
      caller,
      method: 'GET',
      target: `/shoal/audit?${query}`,
      headers: {},
      body: Buffer.alloc(0),
    };
    const { status, body } = await answerCall(
      { routes, permits: mayTake },
      call,
      new AbortController().signal,
    );
    const view = JSON.parse(body.toString()) as Partial<AuditView> & { readonly message?: string };
    return {
      ...view,
      status,
      found: view.Records?.map(({ Time, Node }) => `${Date.parse(Time) / 1_000} ${Node}`),
    };
  };
}

test('audit: merges the records of all managers by time, and tells whether the limit has cut some off', async (t) => {
  await using lab = await ApiLab.open();
  await lab.write(node('m2', { hostname: 'two' }));
  const ask = askerOf(lab, { m2: OTHER });
  t.like(await ask('limit=4'), {
    found: [`1 ${SELF}`, '2 two', `3 ${SELF}`, '4 two'],
    More: false,
    Local: false,
  });
  t.like(await ask('limit=2'), { found: [`3 ${SELF}`, '4 two'], More: true });
  t.deepEqual((await ask('user=ann&since=2&until=2.5')).found, ['2 two']);
});

test('audit: names the managers that fail or stay silent', async (t) => {
  await using lab = await ApiLab.open();
  const clock = new VirtualClock();
  const down: AuditSource = { read: () => Promise.reject(new ShoalError('UNAVAILABLE', 'no connection')) };
  const silent = { read: () => new Promise<never>(() => undefined) };
  const asked = askerOf(lab, { down, silent }, clock)();
  await settlePromises();
  await clock.advance(10_000);
  const { found, Unanswered } = await asked;
  t.is(found?.length, 2);
  t.deepEqual(Unanswered, [
    { Node: 'down', Reason: 'no connection' },
    { Node: 'silent', Reason: 'no response within 10 seconds' },
  ]);
});

test('audit: an operator reads only the records of its projects, and a deployer none', async (t) => {
  await using lab = await ApiLab.open();
  const ask = askerOf(lab, { m2: OTHER });
  const operator = callerOf('olga', { default: 'operator', blog: 'deployer' });
  t.deepEqual((await ask('', operator)).found, [`1 ${SELF}`, '4 m2']);
  t.like(await ask('project=blog', operator), { status: 403 });
  t.deepEqual((await ask('', callerOf('olga', { gone: 'operator' }))).found, []);
  t.like(await ask('', callerOf('dan', { default: 'deployer' })), { status: 403 });
});

test('audit: a worker gives its own records, and only to an administrator', async (t) => {
  await using lab = await ApiLab.open();
  lab.noManager = 'worker';
  const ask = askerOf(lab, {});
  t.like(await ask(), { found: ['1 here', '3 here'], Local: true });
  t.like(await ask('', callerOf('olga', { default: 'operator' })), { status: 503 });
});

test('audit: a filter that is not valid is refused', async (t) => {
  await using lab = await ApiLab.open();
  for (const query of ['limit=0', 'limit=10001', 'result=good', 'since=yesterday'])
    t.like(await askerOf(lab, {})(query), { status: 400 }, query);
});

test('objects: an id stands for its name and project; an unused name belongs to no project', async (t) => {
  await using lab = await ApiLab.open();
  const id = await lab.create(web({ Name: 'shop_web' }));
  t.deepEqual(describeObject(lab.view, 'service', id), { object: 'shop_web', project: 'default' });
  t.deepEqual(describeObject(lab.view, 'stack', 'shop'), { object: 'shop', project: 'default' });
  t.deepEqual(describeObject(lab.view, 'project', 'default'), { object: 'default', project: 'default' });
  t.is(describeObject(lab.view, 'project', 'blog'), undefined);
  t.is(describeObject(lab.view, 'stack', 'blog'), undefined);
  t.is(describeObject(lab.view, 'volume', 'data'), undefined);
});
