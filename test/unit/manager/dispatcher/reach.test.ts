import test from 'ava';
import { putOwner } from '#manager/projects/names.ts';
import type { Change } from '#manager/store/changes.ts';
import type { NodeId } from '#proto/types/ids.ts';
import type { LabelMap } from '#proto/types/specs.ts';
import { STACK_LABEL } from '#proto/types/stacks.ts';
import { clusterRow } from '#test/support/certificates.ts';
import { createOverlay, nodeReady, placeTask, service } from '#test/support/store-changes.ts';
import { ca, cluster, Listener } from './listener.ts';

const GRANTS = { 'shoal.reach.metadata': 'true', 'shoal.reach.node-ports': '5432, 53/udp' };
const PREVIEW: Change = { kind: 'putStack', stack: { id: 'shop-x', preview: { name: 'x', of: 'shop' } } };

interface Wanted {
  readonly labels?: LabelMap;
  readonly networks?: readonly string[];
  readonly isConfined?: true;
}

function put(id: string, { labels = {}, networks = [], isConfined }: Wanted): Change {
  const change = service(id, networks) as Change & { kind: 'putService' };
  const spec = { ...change.service.spec, labels };
  return { ...change, service: { ...change.service, spec, ...(isConfined && { isConfined }) } };
}

function allow(id: string, ...exceptions: string[]): Change {
  return { kind: 'putProject', project: { id, hosts: [], ports: [], exceptions, quota: {} } };
}

/** Runs one task of the service `web` on a node. `after` returns the task's reach that the node knows after some changes. */
async function running(wanted: Wanted, ...more: Change[]) {
  const at = await cluster(nodeReady('n1'), { kind: 'keepRevisions' }, ...more, put('web', wanted));
  const id = await placeTask(at, { service: 'web', slot: 1, node: 'n1', networks: wanted.networks ?? [] });
  const node = new Listener(at, 'n1');
  const after = async (...changes: Change[]) => {
    if (changes.length > 0) await at.store.update({ changes });
    node.next();
    const { service: _, ...reach } = node.known.tasks.get(id)?.reach ?? {};
    return reach;
  };
  return { id, node, after, [Symbol.asyncDispose]: () => at[Symbol.asyncDispose]() };
}

test('reach: a running task leaves the default bridge with its service, and returns with an exception', async (t) => {
  await using web = await running({});
  t.deepEqual(await web.after(), {});
  t.deepEqual(await web.after(putOwner('service', 'web', 'shop')), { zone: 'shop', apartOn: ['bridge'] });
  t.deepEqual(await web.after(allow('shop', 'network=bridge')), { zone: 'shop' });
  t.deepEqual(await web.after(allow('shop')), { zone: 'shop', apartOn: ['bridge'] });
});

test("reach: a task is apart on another project's network, unless it is the administrator's own", async (t) => {
  await using web = await running(
    { networks: ['net'], labels: { [STACK_LABEL]: 'a' } },
    createOverlay('net'),
  );
  t.deepEqual(await web.after(putOwner('network', 'net', 'pay')), {});
  t.deepEqual(await web.after(putOwner('stack', 'a', 'shop')), { zone: 'shop', apartOn: ['net'] });
  t.is(web.node.known.endpoints.get(web.id)?.zone, 'shop');
  t.deepEqual(await web.after(putOwner('network', 'net', 'shop')), { zone: 'shop' });
});

test("reach: a member's labels count only while the project has the exceptions", async (t) => {
  await using web = await running({ labels: GRANTS, isConfined: true });
  t.deepEqual(await web.after(), {});
  t.deepEqual(await web.after(allow('default', 'metadata')), { hasMetadata: true });
  t.deepEqual(await web.after(put('web', { isConfined: true })), {});
});

test("reach: a preview gets its ports but no metadata, and is apart on production's network", async (t) => {
  const labels = { ...GRANTS, [STACK_LABEL]: 'shop-x' };
  await using web = await running(
    { labels, networks: ['net'], isConfined: true },
    PREVIEW,
    createOverlay('net'),
  );
  const apart = { zone: 'default/shop-x', apartOn: ['net'] };
  t.deepEqual(await web.after(), { ...apart, nodePorts: [] });
  const exceptions = allow('default', 'metadata', 'node-port=5432/tcp', 'network=net');
  t.deepEqual(await web.after(exceptions), { ...apart, nodePorts: ['5432/tcp'] });
  t.deepEqual(web.node.known.self.reach, { buildPorts: { default: '5432/tcp' } });
});

test('reach: a one-off task has that of its service', async (t) => {
  const origin = put('app', { labels: { [STACK_LABEL]: 'shop-x' } });
  await using run = await running({ labels: { 'shoal.one-off-of': 'app' } }, PREVIEW, origin);
  t.like(await run.after(), { zone: 'default/shop-x', nodePorts: [] });
  const opened = put('app', { labels: { [STACK_LABEL]: 'shop-x', 'shoal.reach.node-ports': 'all' } });
  t.is((await run.after(opened))?.nodePorts, undefined);
});

test('reach: the tasks of a trial are closed until it is opened, and reach the nodes when it ends', async (t) => {
  const row = clusterRow(await ca);
  const trial = (labels: LabelMap): Change => ({
    kind: 'putCluster',
    cluster: { ...row, isTrial: true, spec: { ...row.spec, labels } },
  });
  await using web = await running({}, trial({}));
  t.deepEqual(await web.after(), { nodePorts: [], isClosed: true });
  t.deepEqual(await web.after(trial({ 'shoal.trial.open': 'true' })), { nodePorts: [] });
  t.deepEqual(await web.after({ kind: 'putCluster', cluster: row }), {});
});

test('reach: nodes learn the ports at which others serve routes, from the first route on', async (t) => {
  await using web = await running({}, nodeReady('n2', { meshIndex: 2 }));
  const ports = () => web.node.known.peers.get('n2' as NodeId)?.routePorts;
  t.is(ports(), undefined);
  await web.after(put('web', { labels: { 'shoal.http.host': 'shop.test' } }));
  t.deepEqual(ports(), ['80', '443']);
});

const FROM = 'shoal.network.allow-from';
const IN_SHOP = { [STACK_LABEL]: 'shop' };

test("rules: a short name means the stack's service, and another only while the stack has none", async (t) => {
  const wanted = { labels: { ...IN_SHOP, [FROM]: 'db:80, 10.0.0.1' }, networks: ['net'] };
  await using web = await running(wanted, createOverlay('net'));
  t.deepEqual((await web.after()).rules, { allowFrom: 'shop_db:80, 10.0.0.1' });
  t.deepEqual((await web.after(put('db', {}))).rules, { allowFrom: 'db:80, 10.0.0.1' });
  const own = { allowFrom: 'shop_db:80, 10.0.0.1' };
  t.deepEqual((await web.after(put('shop_db', { labels: IN_SHOP }))).rules, own);
  t.is((await web.after(put('web', { networks: ['net'] }))).rules, undefined);
});

test("rules: a preview's names never mean the services of production", async (t) => {
  const labels = { [STACK_LABEL]: 'shop-x', [FROM]: 'shop_db, proxy' };
  const others = ['shop_db', 'shop-x_db', 'proxy'].map((name) => put(name, {}));
  await using web = await running({ labels }, PREVIEW, ...others);
  t.deepEqual((await web.after()).rules, { allowFrom: 'shop-x_db, shop-x_proxy' });
});

test('rules: a one-off task counts as its service, and follows a change of its rules', async (t) => {
  await using run = await running({ labels: { 'shoal.one-off-of': 'app' } }, put('app', {}));
  const { rules } = await run.after(put('app', { labels: { 'shoal.network.enforce': 'false' } }));
  t.deepEqual(rules, { allowFrom: 'none', allowTo: 'none', onlyRecords: true });
  t.is(run.node.known.tasks.get(run.id)?.reach?.service, 'app');
});
