import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import packet, { type StringAnswer } from 'dns-packet';
import { HostGrants } from '#agent/net/host-grants.ts';
import { nullLog } from '#proto/base/log.ts';
import { containerOnOverlay } from '#test/support/net/plan-input.ts';
import { settlePromises } from '#test/support/virtual-clock.ts';

const WEB = {
  ...containerOnOverlay('a', '10.0.1.2', 1),
  reach: { service: 'web', rules: { allowTo: '*.pay.test' } },
};
const NAME = 'api.pay.test';

function response(...answers: StringAnswer[]): Buffer {
  return packet.encode({ type: 'response', questions: [{ type: 'A', name: NAME }], answers });
}

function record(data: string, ttl = 10, name = NAME): StringAnswer {
  return { type: 'A', name, data, ttl };
}

function setUp(t: ExecutionContext, apply = async (): Promise<void> => undefined) {
  const directory = mkdtempSync(join(tmpdir(), 'shoal-test-hosts-'));
  t.teardown(() => rmSync(directory, { recursive: true }));
  const time = { ms: 0 };
  const sandboxes = new Map([[WEB.containerId, WEB]]);
  const modules = { clock: { wallMs: () => time.ms }, log: nullLog, sandboxes, apply };
  return { directory, time, sandboxes, open: () => new HostGrants({ directory }, modules) };
}

function addressesOf(grants: HostGrants): string[] {
  return (grants.current().get(WEB.containerId) ?? []).map(({ address }) => address).sort();
}

test('host grants: only the records of the question and of its CNAME chain count, even if that is a loop', async (t) => {
  const grants = setUp(t).open();
  const alias = (name: string, data: string): StringAnswer => ({ type: 'CNAME', name, data });
  const chain = [alias('b.test', NAME), alias(NAME, 'B.test')];
  await grants.admit(
    WEB,
    response(record('192.0.2.1', 10, 'b.test'), ...chain, record('192.0.2.2', 10, 'c.test')),
  );
  await grants.admit(WEB, response(record('192.0.2.3')).subarray(0, -1));
  t.deepEqual(addressesOf(grants), ['192.0.2.1']);
});

test('host grants: an address ends with its latest response, also for the next daemon', async (t) => {
  const { open, time, sandboxes, directory } = setUp(t);
  const first = open();
  await first.admit(WEB, response(record('192.0.2.1'), record('192.0.2.2')));
  time.ms = 9_000;
  await first.admit(WEB, response(record('192.0.2.2')));
  const next = open();
  time.ms = 15_000;
  await next.expire();
  t.deepEqual(addressesOf(next), ['192.0.2.2']);
  sandboxes.clear();
  await next.expire();
  t.deepEqual(readdirSync(directory), []);
});

test('host grants: every response waits for the kernel, and a failure is tried again', async (t) => {
  const changes: PromiseWithResolvers<void>[] = [];
  const grants = setUp(
    t,
    () => (changes[changes.push(Promise.withResolvers()) - 1] as PromiseWithResolvers<void>).promise,
  ).open();
  const admit = () => grants.admit(WEB, response(record('192.0.2.1')));
  const both = Promise.allSettled([admit(), admit()]);
  changes[0]?.reject(new Error('nft'));
  t.like(await both, [{ status: 'rejected' }, { status: 'rejected' }]);
  const again = admit();
  await settlePromises();
  changes[1]?.resolve();
  await Promise.all([again, admit()]);
  await admit();
  t.is(changes.length, 2);
});
