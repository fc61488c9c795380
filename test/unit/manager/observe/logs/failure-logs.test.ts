import { once } from 'node:events';
import test, { type ExecutionContext } from 'ava';
import type { LogBroker, LogPiece } from '#manager/observe/logs/broker.ts';
import { FailureLogs } from '#manager/observe/logs/failure-logs.ts';
import type { Change } from '#manager/store/changes.ts';
import { nullLog } from '#proto/base/log.ts';
import type { DeploymentId, DeploymentStatus } from '#proto/types/deployment.ts';
import type { SecretOrConfigId, ServiceId } from '#proto/types/ids.ts';
import { openTestStoreWith } from '#test/support/local-log.ts';
import { nodeReady, placeTask } from '#test/support/store-changes.ts';
import { settlePromises } from '#test/support/virtual-clock.ts';

const KEY = 'key' as SecretOrConfigId;
const ID = 'deployment' as DeploymentId;
const GOING_BACK: DeploymentStatus = { stage: 'going-back', stageSinceMs: 0, changed: [] };

const container = { image: 'web:1', secrets: [{ id: KEY, name: 'key', environment: { name: 'KEY' } }] };
const ROWS: Change[] = [
  nodeReady('n1'),
  { kind: 'putSecret', secret: { id: KEY, spec: { name: 'key', data: Buffer.from('hunter2\n') } } },
  {
    kind: 'putService',
    service: {
      id: 'web' as ServiceId,
      spec: { name: 'web', task: { container }, mode: { kind: 'replicated', replicas: 1 } },
    },
  },
];

const pieceOf = (line: string): LogPiece => ({ data: Buffer.from(`${line}\n`) }) as unknown as LogPiece;

/** Stores a deployment that has failed because of a task whose output `read` yields. */
async function fail(t: ExecutionContext, read: LogBroker['read']) {
  const opened = await openTestStoreWith(ROWS);
  const { store, clock } = opened;
  const id = await placeTask(opened, { service: 'web', slot: 1, node: 'n1' });
  const input = new FailureLogs({ store, clock, logs: { read }, log: nullLog });
  let changes = 0;
  const unsubscribe = input.subscribe(() => changes++);
  t.teardown(async () => {
    unsubscribe();
    await opened[Symbol.asyncDispose]();
  });
  const failure = { stage: 'updating', message: 'failed', task: { id, name: 'web.1' } } as const;
  const spec = {
    services: [],
    networks: [],
    secrets: [],
    configs: [],
    keepsOthers: false,
    replaces: false,
    observeMs: 0,
  };
  const deployment = { id: ID, stack: 'shop', number: 1, spec, status: { ...GOING_BACK, failure } };
  await store.update({ changes: [{ kind: 'putDeployment', deployment }] });
  await settlePromises();
  return { opened, failure, lines: () => input.observations().failureLogs.get(id), changes: () => changes };
}

test('failure logs: the last 20 lines are plain, short and without secrets, and forgotten once stored', async (t) => {
  const numbers = Array.from({ length: 30 }, (_, index) => String(index));
  const written = [...numbers, '\u001b[31mwrong\thunter2\u001b[0m\r', `${'x'.repeat(495)}hunter2 and more`];
  const { opened, failure, lines, changes } = await fail(t, async function* () {
    yield written.map(pieceOf);
  });
  t.deepEqual(lines(), [...numbers.slice(12), 'wrong\t***', `${'x'.repeat(495)}*** a…`]);
  t.is(changes(), 1);
  const status = { ...GOING_BACK, failure: { ...failure, logLines: [] } };
  await opened.store.update({ changes: [{ kind: 'setDeploymentStatus', deploymentId: ID, status }] });
  t.is(lines(), undefined);
});

test('failure logs: a node that stalls gives the lines that have arrived', async (t) => {
  const { opened, lines } = await fail(t, async function* (_selector, _opts, signal) {
    yield [pieceOf('first')];
    await once(signal as AbortSignal, 'abort');
  });
  t.is(lines(), undefined);
  await opened.clock.advance(3_000);
  await settlePromises();
  t.deepEqual(lines(), ['first']);
});

test('failure logs: output that cannot be read is not reported as empty', async (t) => {
  const { lines } = await fail(t, () => {
    throw new Error('broken');
  });
  t.deepEqual(lines(), ['(the log could not be read: try "shoal logs")']);
});
