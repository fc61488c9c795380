import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'ava';
import { NodeIdentity } from '#agent/session/identity.ts';
import { certifiedKey } from '#agent/session/keys.ts';
import { Renewal } from '#agent/session/renewal.ts';
import { issueCertificate, requestedKey } from '#manager/ca/issue.ts';
import { ShoalError } from '#proto/base/errors.ts';
import { nullLog } from '#proto/base/log.ts';
import { systemRandom } from '#proto/base/random.ts';
import { issuedAtMs } from '#proto/rpc/certificates.ts';
import type { RootCa } from '#proto/types/objects.ts';
import type { NodeRole } from '#proto/types/states.ts';
import { repeatUntil } from '#test/support/wait-for.ts';
import { type TestCa, testCa } from '../../../support/certificates.ts';
import { settlePromises, VirtualClock } from '../../../support/virtual-clock.ts';

const HOUR_MS = 3_600_000;
const LIFETIME_MS = 90 * 24 * HOUR_MS;

/** A virtual clock that records all requested waiting times. */
class RecordingClock extends VirtualClock {
  readonly waits: number[] = [];

  override timer(ms: number, fire: () => void): () => void {
    this.waits.push(ms);
    return super.timer(ms, fire);
  }
}

interface Scene extends AsyncDisposable {
  readonly identity: NodeIdentity;
  readonly clock: RecordingClock;
  readonly renewal: Renewal;
  /** Virtual wall-clock times at which certificates were requested. */
  readonly requestedAtMs: number[];
  /** The role that is issued; undefined: the managers don't answer. */
  role: NodeRole | undefined;
  /** The root that signs. */
  root: RootCa;
  /** Advances the virtual clock in steps of an hour, and waits until new certificates are signed and stored. */
  pass(hours: number): Promise<void>;
}

let ca: TestCa;
test.before(async () => {
  ca = await testCa();
});

/** Returns a node with a new certificate. `chance` is the random number that chooses the time of its renewal. */
async function scene(chance: number): Promise<Scene> {
  const dir = await mkdtemp(join(tmpdir(), 'shoal-test-renewal-'));
  const identity = await NodeIdentity.open(dir);
  const node = await ca.node('worker');
  await identity.adopt(node.identity.current());
  const clock = new RecordingClock(issuedAtMs(identity.validity()));
  let working: Promise<unknown> = Promise.resolve();
  identity.onChange(() => undefined);
  const issue = async (csr: string) => {
    found.requestedAtMs.push(clock.wallMs());
    const role = found.role;
    if (role === undefined) throw new ShoalError('UNAVAILABLE', 'nobody there');
    const key = await requestedKey(csr);
    const subject = { ...identity.peer(), role, lifetimeMs: LIFETIME_MS };
    const { certificate } = await issueCertificate(found.root, subject, key, { clock, random: systemRandom });
    return { certificate, rootCertificates: found.root.certificate, nodeId: subject.nodeId, role };
  };
  const random = { next: () => chance, bytes: systemRandom.bytes };
  const renewal = new Renewal({
    identity,
    clock,
    random,
    log: nullLog,
    issue: () => {
      const issued = certifiedKey(issue);
      working = issued.catch(() => undefined);
      return issued;
    },
  });
  const found: Scene = {
    identity,
    clock,
    renewal,
    requestedAtMs: [],
    role: 'worker',
    root: ca.root,
    async pass(hours) {
      for (let hour = 0; hour < hours; hour++) {
        await clock.advance(HOUR_MS);
        const count = found.requestedAtMs.length;
        await working;
        if (found.requestedAtMs.length !== count) await working;
      }
    },
    async [Symbol.asyncDispose]() {
      await renewal[Symbol.asyncDispose]();
      await rm(dir, { recursive: true });
    },
  };
  return found;
}

/** Resolves when the node has another certificate. */
function changed(identity: NodeIdentity): Promise<void> {
  return new Promise((resolve) => {
    const stop = identity.onChange(() => {
      stop();
      resolve();
    });
  });
}

for (const [chance, share] of [
  [0, 0.5],
  [1, 0.8],
] as const) {
  test(`renewal: after ${share * 100} % of the certificate's lifetime for the random number ${chance}`, async (t) => {
    await using at = await scene(chance);
    const { untilMs } = at.identity.validity();
    const fromMs = issuedAtMs(at.identity.validity());
    const key = at.identity.current().key;
    const renewed = changed(at.identity);
    const hours = Math.floor(((untilMs - fromMs) * share) / HOUR_MS);
    await at.pass(hours - 3);
    t.deepEqual(at.requestedAtMs, []);
    await at.pass(4);
    await renewed;
    t.is(at.requestedAtMs.length, 1);
    t.true(at.identity.validity().untilMs > untilMs);
    t.not(at.identity.current().key, key);
  });
}

test('renewal: a changed role is requested at once, and the new certificate is adopted', async (t) => {
  await using at = await scene(0.5);
  at.role = 'manager';
  const renewed = changed(at.identity);
  at.renewal.renewNow();
  await renewed;
  t.is(at.identity.peer().role, 'manager');
  t.is(at.requestedAtMs.length, 1);
});

test('renewal: a role that changes during a request is requested again', async (t) => {
  await using at = await scene(0.5);
  at.role = 'manager';
  at.renewal.follow({ role: 'manager' });
  await repeatUntil(() => at.requestedAtMs.length > 0, settlePromises);
  // The certificate has the role manager, but the node becomes a worker again before it arrives.
  at.renewal.follow({ role: 'worker' });
  await changed(at.identity);
  t.is(at.identity.peer().role, 'manager');
  at.role = 'worker';
  while (at.identity.peer().role !== 'worker') {
    await at.clock.advance(100);
    await settlePromises();
  }
  t.is(at.requestedAtMs.length, 2);
});

test('renewal: without an answer, repeated at growing intervals while the old certificate remains', async (t) => {
  await using at = await scene(0.5);
  at.role = undefined;
  const before = at.identity.current();
  at.clock.waits.length = 0;
  at.renewal.renewNow();
  for (let tries = 1; tries <= 12; tries++) {
    await repeatUntil(() => at.clock.waits.length >= tries, settlePromises);
    await at.clock.advance(at.clock.waits.at(-1) as number);
  }
  const waits = at.clock.waits.slice(0, 12);
  t.deepEqual(
    waits,
    waits.toSorted((a, b) => a - b),
  );
  t.true((waits[0] ?? 0) * 100 < (waits[11] ?? 0) && (waits[11] ?? 0) <= HOUR_MS, `${waits}`);
  t.deepEqual(at.identity.current(), before);
  // A request during the last attempt would rightly cause another renewal.
  await repeatUntil(() => at.clock.waits.length >= 13, settlePromises);
  const renewed = changed(at.identity);
  at.role = 'worker';
  at.renewal.renewNow();
  await renewed;
  t.not(at.identity.current().certificate, before.certificate);
  const count = at.requestedAtMs.length;
  await at.pass(2);
  t.is(at.requestedAtMs.length, count, 'no second renewal follows');
});

test('another root: a certificate of it is requested at a random moment of the given time', async (t) => {
  await using at = await scene(0.5);
  const next = await testCa(ca.clusterId);
  at.root = next.root;
  const renewed = changed(at.identity);
  at.renewal.follow({ role: 'worker', issuer: next.root.digest, spreadMs: 10_000 });
  await settlePromises();
  await at.clock.advance(4_900);
  t.deepEqual(at.requestedAtMs, []);
  await at.clock.advance(200);
  await renewed;
  t.is(at.identity.tls().issuer, next.root.digest);
  at.renewal.follow({ role: 'worker', issuer: next.root.digest, spreadMs: 5_000 });
  await at.clock.advance(10_000);
  t.is(at.requestedAtMs.length, 1);
});

test('a certificate that has expired while the node was off is renewed at once', async (t) => {
  await using at = await scene(1);
  await at.clock.advance(2 * LIFETIME_MS);
  await repeatUntil(() => at.requestedAtMs.length > 0, settlePromises);
  t.is(at.requestedAtMs.length, 1);
});

test('renewal: a node to which each new certificate looks old does not ask without a pause', async (t) => {
  await using at = await scene(0);
  const ahead = new VirtualClock(at.clock.wallMs() + 200 * 24 * HOUR_MS);
  let requests = 0;
  const issue = async () => {
    requests += 1;
    return at.identity.current();
  };
  const renewed = Promise.withResolvers<void>();
  const log = { ...nullLog, info: () => renewed.resolve() };
  await using _ = new Renewal({ identity: at.identity, clock: ahead, random: systemRandom, log, issue });
  await renewed.promise;
  await ahead.advance(60_000);
  t.is(requests, 1);
});
