import test, { type ExecutionContext } from 'ava';
import { parse } from 'yaml';
import { refusalsView } from '#manager/observe/network/refused.ts';
import { scopedView } from '#manager/projects/scoped-view.ts';
import type { ConnectionCheck, PeerView, Refusal, RefusalsView } from '#proto/api/network.ts';
import { ADMINISTRATOR } from '#proto/http/access.ts';
import { endsOf, ruleCheckText, suggestionLines } from '#proto/text/refusals.ts';
import { node } from '../api/lab.ts';
import { ANN, BOB, ProjectLab, spec } from '../projects/lab.ts';

const TO = 'shoal.network.allow-to';
const FROM = 'shoal.network.allow-from';

function stack(labels: { readonly web?: object; readonly db?: object }) {
  const on = (Target: string) => ({ Networks: [{ Target }] });
  return {
    Services: [
      spec('cart_web', { labels: labels.web ?? {}, task: on('cart_net') }),
      spec('cart_db', { labels: labels.db ?? {}, task: on('cart_net'), port: 30_020 }),
      spec('cart_batch', { task: on('cart_inner') }),
    ],
    Networks: [{ Name: 'cart_net' }, { Name: 'cart_inner', Internal: true }],
  };
}

/** Ann's stack `cart`, and Bob's service `secret`. */
async function open(labels: Parameters<typeof stack>[0]): Promise<ProjectLab> {
  const lab = await ProjectLab.open();
  await lab.create(BOB, spec('secret'));
  lab.api.caller = ANN;
  await lab.deploy(stack(labels), 'cart');
  return lab;
}

const LATE = '2100-01-01T00:00:00.000Z';

function refusal(
  Service: string,
  Direction: 'to' | 'from',
  peer: Partial<PeerView>,
  more: Partial<Refusal> = {},
): Refusal {
  const Peer = { Address: '203.0.113.9', ...peer };
  return {
    Service,
    Direction,
    Peer,
    Protocol: 'tcp',
    Port: 80,
    Passed: false,
    Count: 1,
    LastAt: LATE,
    ...more,
  };
}

function seen(
  lab: ProjectLab,
  Refusals: readonly Refusal[],
  caller = ADMINISTRATOR,
  service?: string,
): RefusalsView {
  const answers = ['w1', 'w2'].map((Node) => ({ Node, Refusals, DroppedAt: {} }));
  return refusalsView(scopedView(lab.view, caller, 'logs'), answers, { service, sinceMs: 0 });
}

function linesOf({ Refusals }: RefusalsView): string[] {
  return Refusals.map((each) => `${Object.values(endsOf(each)).join(' ')} ${each.Count} ${each.Nodes}`);
}

function checkTarget(client: string, server: string): string {
  return `/shoal/network/check?${new URLSearchParams({ client, server })}`;
}

test('check: names the entry of each end, and says if there is no way at all', async (t) => {
  await using lab = await open({
    web: { [TO]: 'pay.test:443, db:80-81' },
    db: { [FROM]: 'batch, 203.0.113.0/24:80, web:80' },
  });
  const check = async (client: string, server: string): Promise<string> => {
    const { Allowed, Path, Rules } = await lab.must<ConnectionCheck>(ANN, 'GET', checkTarget(client, server));
    return [Allowed, Path.Message, ...Rules.map(ruleCheckText)].join('; ');
  };
  t.regex(
    await check('cart_web', 'db:80'),
    /^true; they share the network cart_net; .*"db:80-81"; .*"web:80"$/,
  );
  t.regex(await check('cart_web', 'db:81'), /^false; .*"db:80-81"; .*allow-from of cart_db has no entry/);
  t.regex(await check('cart_web', 'db:80/udp'), /^false; .*allow-to of cart_web has no entry/);
  t.regex(await check('cart_batch', 'db:80'), /^false; cart_batch and cart_db share no network; .*"batch"$/);
  t.regex(await check('cart_web', 'Pay.test:443'), /^true; .*"pay.test:443"$/);
  t.regex(await check('cart_batch', 'pay.test:443'), /^false; all networks of cart_batch are internal/);
  t.regex(await check('203.0.113.7', 'cart_db:30020'), /^true; cart_db publishes its port 80\/tcp as 30020/);
  t.regex(await check('2001:db8::7', 'cart_db:80'), /^false; .*has no entry/);
  t.regex(await check('203.0.113.7', 'cart_web:80'), /^false; cart_web does not publish the port 80\/tcp/);
});

test('check: a name with dots may lead to a service', async (t) => {
  await using lab = await open({ web: { [TO]: 'db:80' } });
  for (const name of ['tasks.db', 'db.cart_net', 'tasks.cart_db']) {
    const check = await lab.must<ConnectionCheck>(ANN, 'GET', checkTarget('cart_web', `${name}:80`));
    t.like(check, { Allowed: true, Server: 'cart_db:80' });
  }
});

test("check: at a node's address, the service that publishes the port must consent too", async (t) => {
  await using lab = await open({});
  const [own, other] = ['10.0.0.9', '198.51.100.2'];
  lab.store.write([node('far', { status: { state: 'down', addr: other } })]);
  const allowedAt = async (allowFrom: string): Promise<boolean[]> => {
    await lab.deploy(stack({ db: { [FROM]: allowFrom } }), 'cart');
    const checks = [own, other, '203.0.113.7'].map((address) =>
      lab.must<ConnectionCheck>(ANN, 'GET', checkTarget('cart_web', `${address}:30020`)),
    );
    return (await Promise.all(checks)).map(({ Allowed }) => Allowed);
  };
  t.deepEqual(await allowedAt('batch'), [false, false, true]);
  t.deepEqual(await allowedAt('web:80'), [true, false, true]);
  t.deepEqual(await allowedAt(`${own}:80`), [true, true, true]);
});

test('check: refuses unclear ends, and knows no service of another project', async (t) => {
  await using lab = await open({});
  const refused = (client: string, server: string) => lab.refusal(ANN, 'GET', checkTarget(client, server));
  for (const server of ['db', 'db:80-81', '*.test:80', '10.0.0.0/8:80', ''])
    t.regex(await refused('cart_web', server), /^400 invalid server/);
  t.regex(await refused('pay.test', 'cart_db:80'), /^400 invalid client/);
  t.regex(await refused('203.0.113.7', 'pay.test:80'), /^400 neither/);
  t.regex(await refused('cart_web', 'secret:80'), /^404 /);
  t.regex(await refused('secret', 'cart_db:80'), /^404 /);
});

test('refused: joins the nodes, and shows a member only the rules and names of its projects', async (t) => {
  await using lab = await open({ db: { [FROM]: 'none' } });
  const all = [
    refusal('cart_db', 'from', { Service: 'secret' }),
    refusal('secret', 'to', { HostNames: ['pay.test'] }),
    refusal('cart_db', 'from', { Service: 'cart_web' }),
    refusal('cart_db', 'from', {}, { LastAt: '1970-01-01T00:00:00.000Z' }),
  ];
  t.deepEqual(linesOf(seen(lab, all)), [
    'secret cart_db:80 2 w1,w2',
    'secret pay.test:80 2 w1,w2',
    'cart_web cart_db:80 2 w1,w2',
  ]);
  t.deepEqual(linesOf(seen(lab, all, ADMINISTRATOR, 'cart_web')), ['cart_web cart_db:80 2 w1,w2']);
  t.deepEqual(linesOf(seen(lab, all, ANN)), [
    '(other service) cart_db:80 2 w1,w2',
    'cart_web cart_db:80 2 w1,w2',
  ]);
  t.notRegex(JSON.stringify(seen(lab, all, ANN)), /secret|pay\.test/);
});

test('refused: names a node that does not respond', async (t) => {
  await using lab = await open({});
  const { Missing } = await lab.must<RefusalsView>(ANN, 'GET', '/shoal/network/refused');
  t.is(Missing.length, 1);
});

/** Deploys the printed labels, and returns them. They must cover all refusals. */
async function follow(t: ExecutionContext, lab: ProjectLab, all: readonly Refusal[]) {
  const document = parse(suggestionLines(seen(lab, all).Suggestions).join('\n'));
  const { web, db } = document.services as Record<string, { labels: Record<string, string> } | undefined>;
  const labels = { web: web?.labels ?? {}, db: db?.labels ?? {} };
  await lab.deploy(stack(labels), 'cart');
  const after = seen(lab, all);
  t.deepEqual([after.Refusals.filter(({ AllowedNow }) => !AllowedNow), after.Suggestions], [[], []]);
  return labels;
}

test('suggest: keeps the entries, and also opens the server that a refused client never met', async (t) => {
  await using lab = await open({ web: { [TO]: '*.cdn.test:443' }, db: { [FROM]: 'batch' } });
  const { Port: _, ...ping } = refusal('cart_web', 'to', { Address: '198.51.100.1' }, { Protocol: 'icmp' });
  const labels = await follow(t, lab, [
    refusal('cart_web', 'to', { Service: 'cart_db' }, { Port: 5_432 }),
    refusal('cart_web', 'to', { HostNames: ['a.test', 'b.test'] }, { Protocol: 'udp' }),
    refusal('cart_web', 'to', { HostNames: ['a.cdn.test', 'c.test'] }, { Port: 443 }),
    refusal('cart_web', 'to', { HostNames: ['printer'] }),
    refusal('cart_db', 'from', { Address: '2001:db8::7' }),
    ping,
  ]);
  t.deepEqual(labels, {
    web: {
      [TO]: '*.cdn.test:443, 198.51.100.1, 203.0.113.9:80, a.test:80/udp, b.test:80/udp, c.test:443, db:5432',
    },
    db: { [FROM]: 'batch, [2001:db8::7]:80, web:5432' },
  });
});

test('suggest: a service that only records gets both labels, widened until they fit', async (t) => {
  await using lab = await open({ db: { 'shoal.network.enforce': 'false' } });
  const all = Array.from({ length: 200 }, (_, n) =>
    refusal('cart_db', 'from', { Address: `203.0.113.${n}` }),
  );
  t.deepEqual(seen(lab, all).Suggestions[0]?.Wider, ['203.0.113.0/24:80']);
  t.deepEqual((await follow(t, lab, all)).db, { [FROM]: '203.0.113.0/24:80', [TO]: 'none' });
});
