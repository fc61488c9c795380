import { X509Certificate } from 'node:crypto';
import test from 'ava';
import { Certificates } from '#manager/ingress/certificates/control.ts';
import { servedPemOf } from '#manager/orchestrator/certificates/served.ts';
import { systemRandom } from '#proto/base/random.ts';
import type { NodeId, ServiceId } from '#proto/types/ids.ts';
import type { Service } from '#proto/types/objects.ts';
import { TaskState } from '#proto/types/states.ts';
import { nodeReady, placeTask, taskStatusIs } from '#test/support/store-changes.ts';
import { sized } from '#test/support/suite.ts';
import { waitFor } from '#test/support/wait-for.ts';
import {
  type CertificateLab,
  config,
  removed,
  routed,
  secret,
  swarm,
} from '../../../unit/manager/ingress/certificates/lab.ts';
import { type Answer, problem, TestAuthority } from './authority.ts';

const HOUR_MS = 3_600_000;
const HOST = 'shop.test';
const SHOP = routed('shop', { host: HOST });
const NEW_ORDER = '/order-plz';
/** The leader is killed after these requests and writes. In the short form they are those that must not be repeated. */
const KILLED_AFTER = sized({ short: /^\/(order-plz|chalZ|finalize-order)/, full: /^/ });

let authority: TestAuthority;
test.before(async () => {
  authority = await TestAuthority.start();
});
test.after.always(() => authority[Symbol.asyncDispose]());

function renew({ store, clock }: CertificateLab, host = HOST): Promise<void> {
  return new Certificates({ store, clock, random: systemRandom }).renew(host);
}

/** Answers the requests whose path begins with `path` in place of pebble. */
function answer(path: string, reply: Answer | undefined): void {
  authority.intercept = (asked, forward) => (reply && asked.path.startsWith(path) ? reply : forward());
}

test.serial(
  'order: hosts get their certificates with one account, whose email follows the label',
  async (t) => {
    await using lab = await authority.openLab(
      { 'shoal.acme.email': 'a@shop.test' },
      routed('shop', { host: `${HOST},b.test` }),
    );
    await lab.lead();
    const { chain } = await lab.valid(HOST);
    await lab.valid('b.test');
    t.is(new X509Certificate(chain).subjectAltName, `DNS:${HOST}`);
    t.is(chain.split('BEGIN CERTIFICATE').length - 1, 2);
    t.deepEqual(authority.payloads('/sign-me-up'), [
      { termsOfServiceAgreed: true, contact: ['mailto:a@shop.test'] },
    ]);
    await lab.write(swarm(authority.labels({ 'shoal.acme.email': 'b@shop.test' })));
    await waitFor(
      'the new address',
      () => lab.store.view().issuers.get('acme')?.account?.email === 'b@shop.test',
    );
    t.deepEqual(authority.payloads('/my-account'), [{ contact: ['mailto:b@shop.test'] }]);
    t.is(authority.payloads(NEW_ORDER).length, 2);
  },
);

test.serial(
  'order: nothing is sent before the terms are accepted, nor placed before the nodes serve the host',
  async (t) => {
    await using lab = await authority.openLab({ 'shoal.acme.accept-terms': 'false' }, SHOP, nodeReady('n1'));
    await lab.lead();
    await waitFor('a provisional certificate', () => lab.status(HOST)?.isProvisional);
    t.deepEqual(authority.asked, []);
    await lab.write(swarm(authority.labels()));
    await waitFor('the key of the order', () => lab.row(HOST)?.order);
    t.deepEqual(authority.payloads(NEW_ORDER), []);
    lab.appliedVersions.set('n1' as NodeId, Infinity);
    await lab.valid(HOST);
  },
);

test.serial(
  'a leader that is killed at any request or write: its successor finishes the same order',
  async (t) => {
    const before = authority.pebble.counts();
    let hosts = 0;
    for (let wasKilled = true; wasKilled; hosts++) {
      const host = `killed-${hosts}.test`;
      await using lab = await authority.openLab({}, routed('shop', { host }));
      let steps = 0;
      wasKilled = false;
      let successor = Promise.resolve();
      const step = (name: string): void => {
        if (!KILLED_AFTER.test(name) || steps++ !== hosts) return;
        wasKilled = true;
        successor = lab.lead();
      };
      authority.intercept = async ({ method, path }, forward) => {
        const reply = await forward();
        if (method === 'POST') step(path);
        return reply;
      };
      await lab.lead(async (update) => {
        if (wasKilled) throw new Error('killed');
        const version = await lab.store.update(update);
        step('write');
        return version;
      });
      await lab.valid(host);
      await successor;
      t.is(authority.payloads(NEW_ORDER).length, 1, host);
    }
    t.true(hosts > sized({ short: 3, full: 12 }), `${hosts} steps`);
    const issued = (): number => authority.pebble.counts().certificates - before.certificates;
    await waitFor('the log of pebble', () => issued() >= hosts);
    t.is(issued(), hosts);
  },
);

test.serial('a name that leads elsewhere: costs no order, and is ordered once it leads here', async (t) => {
  await using lab = await authority.openLab({}, SHOP);
  const { thumbprint } = authority;
  authority.thumbprint = () => undefined;
  await lab.lead();
  const { retryAtMs } = await lab.says(
    HOST,
    /^the name does not lead to this cluster: another server responds at 127.0.0.1/,
  );
  t.deepEqual(authority.payloads(NEW_ORDER), []);
  authority.thumbprint = thumbprint;
  lab.skipTo(retryAtMs);
  await lab.valid(HOST);
});

test.serial(
  "a failed challenge: the authority's words are shown, and a new leader keeps the delay",
  async (t) => {
    await using lab = await authority.openLab({}, routed('shop', { host: 'failing.test' }));
    authority.intercept = ({ path }, forward) => {
      if (path === NEW_ORDER) authority.thumbprint = () => undefined;
      return forward();
    };
    const { thumbprint } = authority;
    await lab.lead();
    await lab.says('failing.test', /^the name does not lead to this cluster. The CA says: .*404/);
    const { failure } = lab.row('failing.test') ?? {};
    t.is(failure?.retryAtMs, (failure?.atMs ?? 0) + 60_000);
    answer('', undefined);
    authority.thumbprint = thumbprint;
    await lab.lead();
    await lab.write(routed('other', { host: 'other.test' }));
    await lab.valid('other.test');
    t.deepEqual(lab.row('failing.test')?.failure, failure);
    await renew(lab, 'failing.test');
    await lab.valid('failing.test');
  },
);

test.serial('a rate limit: holds for its name until Retry-After, whatever the user changes', async (t) => {
  await using lab = await authority.openLab({}, SHOP);
  answer(
    NEW_ORDER,
    problem(429, 'rateLimited', 'too many\n\u001b[31mcertificates', { 'retry-after': '7200' }),
  );
  await lab.lead();
  const { retryAtMs } = await lab.says(HOST, /rate limit .*: too many \[31mcertificates$/);
  t.is(retryAtMs, (lab.row(HOST)?.failure?.atMs ?? 0) + 2 * HOUR_MS);
  answer('', undefined);
  await t.throwsAsync(renew(lab), { message: /The next attempt is at/ });
  await lab.write(removed('shop'));
  await waitFor('the host is unused', () => lab.row(HOST)?.unusedSinceMs);
  await lab.write(
    SHOP,
    routed('other', { host: 'other.test' }),
    swarm(authority.labels({ 'shoal.acme.email': 'a@b.test' })),
  );
  await lab.valid('other.test');
  t.like(lab.status(HOST), { state: 'failed', retryAtMs });
  lab.skipTo(retryAtMs);
  await lab.valid(HOST);
});

test.serial('renewal: at two thirds; while the authority fails, the old certificate is served', async (t) => {
  await using lab = await authority.openLab({}, SHOP);
  authority.intercept = async ({ path }, forward) =>
    path === '/dir' ? withAdviceAt(await forward(), '') : forward();
  await lab.lead();
  const first = await lab.valid(HOST);
  const renewAtMs = Math.floor(first.notAfterMs - (first.notAfterMs - first.notBeforeMs) / 3);
  t.is(lab.status(HOST)?.renewAtMs, renewAtMs);
  const faults: [Answer, RegExp][] = [
    [{ status: 502, body: '<html>' }, /is not available: status 502/],
    [{ status: 200, body: '<html>' }, /is not an ACME directory/],
    [
      { status: 200, body: 'x'.repeat(300_000) },
      /cannot reach the CA at 127.0.0.1:\d+: the response is larger than/,
    ],
  ];
  let nextMs: number | undefined = renewAtMs;
  for (const [reply, message] of faults) {
    answer('/', reply);
    lab.skipTo(nextMs);
    nextMs = (await lab.says(HOST, message)).retryAtMs;
    t.is(servedPemOf(lab.row(HOST)), first.chain + first.key);
  }
  answer('', undefined);
  lab.skipTo(nextMs);
  await waitFor('a new certificate', () => lab.row(HOST)?.issued?.key !== first.key);
  await waitFor('the failure is cleared', () => lab.store.view().issuers.get('acme')?.failure === undefined);
});

function withAdviceAt(directory: Answer, renewalInfo: string): Answer {
  return { ...directory, body: JSON.stringify({ ...(JSON.parse(directory.body) as object), renewalInfo }) };
}

test.serial(
  'advice: moves the renewal, whose order names the replaced certificate unless that is refused',
  async (t) => {
    await using lab = await authority.openLab({}, SHOP);
    const startMs = Date.now() + 2 * HOUR_MS;
    const suggestedWindow = { start: new Date(startMs), end: new Date(startMs + 1) };
    authority.intercept = async ({ path, payload }, forward) => {
      if (path === '/dir') return withAdviceAt(await forward(), `${authority.origin}/advice/`);
      if (path.startsWith('/advice/')) return { status: 200, body: JSON.stringify({ suggestedWindow }) };
      const replaces = path === NEW_ORDER && 'replaces' in (payload as object);
      return replaces ? problem(409, 'alreadyReplaced', 'replaced') : forward();
    };
    await lab.lead();
    const first = await lab.valid(HOST);
    await waitFor('the advised time', () => lab.status(HOST)?.renewAtMs === startMs);
    lab.skipTo(startMs);
    await lab.valid(HOST, first);
    const id =
      authority.asked.find(({ path }) => path.startsWith('/advice/'))?.path.slice('/advice/'.length) ?? '';
    const serial = Buffer.from(id.split('.')[1] ?? '', 'base64url').toString('hex');
    t.is(BigInt(`0x${serial}`), BigInt(`0x${new X509Certificate(first.chain).serialNumber}`));
    const replaced = authority
      .payloads(NEW_ORDER)
      .map((payload) => (payload as { replaces?: string }).replaces);
    t.deepEqual(replaced, [undefined, id, undefined]);
  },
);

test.serial(
  'an account that the authority has forgotten, and a refused nonce: the order succeeds',
  async (t) => {
    await using lab = await authority.openLab({}, SHOP);
    await lab.lead();
    const first = await lab.valid(HOST);
    const accountUrl = (): string | undefined => lab.store.view().issuers.get('acme')?.account?.url;
    const forgotten = accountUrl();
    const faults = [problem(400, 'badNonce', 'old'), problem(400, 'accountDoesNotExist', 'unknown')];
    authority.intercept = ({ path }, forward) => (path === NEW_ORDER && faults.shift()) || forward();
    await renew(lab);
    await lab.valid(HOST, first);
    t.not(accountUrl(), forgotten);
  },
);

test.serial(
  'nonces: the registration and the order each request one, and then use those of responses',
  async (t) => {
    await using lab = await authority.openLab({}, SHOP);
    await lab.lead();
    await lab.valid(HOST);
    t.is(authority.asked.filter(({ method }) => method === 'HEAD').length, 2);
  },
);

test.serial(
  'a removed route: its certificate is not served, returns without an order, and is deleted after a week',
  async (t) => {
    await using lab = await authority.openLab({}, SHOP);
    await lab.lead();
    const { chain, key } = await lab.valid(HOST);
    await lab.write(removed('shop'));
    await waitFor('it is not served', () => servedPemOf(lab.row(HOST)) === undefined);
    await lab.write(SHOP);
    t.is(await waitFor('it is served', () => servedPemOf(lab.row(HOST))), chain + key);
    await lab.write(removed('shop'));
    lab.skipTo((await waitFor('it is unused', () => lab.row(HOST)?.unusedSinceMs)) + 7 * 24 * HOUR_MS);
    await waitFor('it is deleted', () => lab.row(HOST) === undefined);
  },
);

test.serial(
  'another directory, with external accounts: replaces the certificate once the secret is right',
  async (t) => {
    const hmacKey = 'c2hvYWwtdGVzdC1rZXktZm9yLWV4dGVybmFsLWFjY291bnRz';
    await using other = await TestAuthority.start({
      externalAccounts: { 'kid-1': hmacKey },
      hostAddress: '',
    });
    await using lab = await authority.openLab(
      {},
      SHOP,
      secret('bad', hmacKey),
      secret('good', `kid-1:${hmacKey}\r\n`),
    );
    other.thumbprint = authority.thumbprint;
    await lab.lead();
    const first = await lab.valid(HOST);
    await lab.write(swarm(other.labels()));
    await lab.says(HOST, /cannot reach the CA.*self-signed.*shoal.acme.root/);
    await lab.write(
      { kind: 'delete', table: 'config', id: 'root' },
      config('root', other.pebble.directoryRoot, 'other'),
    );
    await lab.says(HOST, /^the CA refuses: .*externalAccountBinding/);
    await lab.write(swarm(other.labels({ 'shoal.acme.eab': 'bad' })));
    t.notRegex((await lab.says(HOST, /expected KEY_ID:HMAC_KEY/)).message ?? '', new RegExp(hmacKey));
    await lab.write(swarm(other.labels({ 'shoal.acme.eab': 'good' })));
    const { retryAtMs } = await lab.says(HOST, /does not lead to this cluster: it has no address in DNS/);
    t.is(lab.row(HOST)?.issued?.chain, first.chain);
    await other.pebble.setAddress(HOST, '127.0.0.1');
    lab.skipTo(retryAtMs);
    t.is((await lab.valid(HOST, first)).origin, `${other.origin}/dir`);
  },
);

/** Waits for a job of the DNS hook with this action, and returns it with its arguments. */
async function hookJob(
  lab: CertificateLab,
  action: string,
): Promise<{ id: ServiceId; name: string; value: string }> {
  const argsOf = ({ spec }: Service): readonly string[] => spec.task.container.args ?? [];
  const job = await waitFor(action, () =>
    [...lab.store.view().services.all()].find((each) => argsOf(each)[0] === action),
  );
  const [, name = '', value = ''] = argsOf(job);
  return { id: job.id, name, value };
}

async function endJob(lab: CertificateLab, service: string, error?: string): Promise<void> {
  const taskId = await placeTask(lab, { service, slot: 1, node: 'n1' });
  await lab.write(
    error ? taskStatusIs(taskId, TaskState.Failed, { error }) : taskStatusIs(taskId, TaskState.Complete),
  );
}

test.serial(
  'wildcard: the hook sets the record and removes it; a failed hook and a new leader cost no order',
  async (t) => {
    const host = '*.shop.test';
    await using lab = await authority.openLab(
      {},
      routed('shop', { host }),
      routed('hook', {}),
      nodeReady('n1'),
    );
    await lab.lead();
    await lab.says(host, /shoal.acme.dns-hook/);
    await lab.write(swarm(authority.labels({ 'shoal.acme.dns-hook': 'hook' })));
    const failing = await hookJob(lab, 'present');
    await endJob(lab, failing.id, 'task: non-zero exit (3)');
    lab.skipTo((await lab.says(host, /hook has failed: task: non-zero exit \(3\)/)).retryAtMs);
    await reap(lab, failing.id);
    const { id, name, value } = await hookJob(lab, 'present');
    t.is(name, '_acme-challenge.shop.test');
    await lab.lead();
    await endJob(lab, id);
    await reap(lab, id);
    t.deepEqual(authority.payloads('/chalZ'), []);
    await authority.pebble.setText(name, value);
    await lab.valid(host);
    const cleanup = await hookJob(lab, 'cleanup');
    t.like(cleanup, { name, value });
    await endJob(lab, cleanup.id);
    await waitFor('the record is forgotten', () => lab.row(host)?.dnsRecord === undefined);
    t.is(authority.payloads(NEW_ORDER).length, 1);
  },
);

test.serial(
  'wildcard: the leader waits for the record behind an alias, and the hosts below need no order',
  async (t) => {
    for (const [zone, isDelegated] of [
      ['delegated.test', true],
      ['starred.test', false],
    ] as const) {
      const hosts = routed('shop', { host: `*.${zone},a.${zone}` });
      await using lab = await authority.openLab(
        { 'shoal.acme.dns-hook': 'hook' },
        hosts,
        routed('hook', {}),
        nodeReady('n1'),
      );
      await authority.pebble.setAlias(`_acme-challenge.${zone}`, `target.${zone}`);
      await lab.lead();
      const { id, name, value } = await hookJob(lab, 'present');
      await endJob(lab, id);
      await reap(lab, id);
      await waitFor('a look for the record', () => lab.clock.sleeps.includes(1_000));
      t.deepEqual(authority.payloads('/chalZ'), []);
      // The alias of a zone's wildcard no longer answers once the name has a record.
      if (!isDelegated) await authority.pebble.setAlias(name);
      await authority.pebble.setText(isDelegated ? `target.${zone}` : name, value);
      await lab.valid(`*.${zone}`);
      t.like(lab.status(`a.${zone}`), { state: 'valid', wildcard: `*.${zone}` });
      t.is(authority.payloads(NEW_ORDER).length, 1);
    }
  },
);

test.serial('a challenge that stays in progress shows its error, and a renewal orders anew', async (t) => {
  await using lab = await authority.openLab({}, SHOP);
  const error = { type: 'urn:ietf:params:acme:error:connection', detail: 'port 80 is closed' };
  authority.intercept = async ({ path }, forward) => {
    const reply = await forward();
    if (authority.payloads('/chalZ').length === 0 || !/^\/(authZ|my-order)/.test(path)) return reply;
    const challenges = [{ type: 'http-01', status: 'processing', error }];
    const body = JSON.stringify({ ...JSON.parse(reply.body), status: 'pending', challenges });
    return { ...reply, headers: { ...reply.headers, 'retry-after': '86400' }, body };
  };
  await lab.lead();
  const { retryAtMs = 0 } = await lab.says(HOST, /port 80 is closed/);
  t.true(retryAtMs < lab.clock.wallMs() + HOUR_MS);
  answer('', undefined);
  await renew(lab);
  await lab.valid(HOST);
  t.is(authority.payloads(NEW_ORDER).length, 2);
});

/** Deletes a removed job with its tasks, as the reaper does. */
async function reap(lab: CertificateLab, id: ServiceId): Promise<void> {
  await waitFor('the job is removed', () => lab.store.view().services.get(id)?.pendingDelete);
  const tasks = lab.store.view().tasks.byService(id);
  await lab.write(
    ...tasks.map((task) => ({ kind: 'delete', table: 'task', id: task.id }) as const),
    removed(id),
  );
}
