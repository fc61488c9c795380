import test from 'ava';
import type { Change } from '#manager/store/changes.ts';
import { stateHash } from '#manager/store/machine.ts';
import { readSnapshot, writeSnapshot } from '#manager/store/snapshot.ts';
import type { Tables } from '#manager/store/tables.ts';
import { randomInt, seededRandom } from '#proto/base/random.ts';
import type { ServiceId, TaskId } from '#proto/types/ids.ts';
import { TaskState } from '#proto/types/states.ts';
import fc from '#test/support/fast-check.ts';
import { sized } from '#test/support/suite.ts';
import { anyTransactions } from '../../../support/arbitrary/changes.ts';
import { createTask, N1, putNode, putService, S1, Sandbox, specOf, statusOf } from './fixtures.ts';

async function bytesOf(tables: Tables, version: number): Promise<Buffer> {
  return Buffer.concat(await Array.fromAsync(writeSnapshot(tables, version)));
}

/** Cuts the bytes into pieces of this length. */
async function* pieces(bytes: Buffer, length: number): AsyncGenerator<Uint8Array> {
  for (let at = 0; at < bytes.length; at += length) yield bytes.subarray(at, at + length);
}

function sandbox(): Sandbox {
  const box = new Sandbox();
  box.apply(putNode(N1), putService(S1, specOf('web')), createTask(S1), { ...createTask(S1, 2), nodeId: N1 });
  return box;
}

test('snapshot: restores the same state, however the stream is cut', async (t) => {
  const property = fc.property(anyTransactions, fc.integer({ min: 1, max: 5000 }), async (all, length) => {
    const box = new Sandbox();
    for (const { expects, changes } of all) box.try(changes as readonly Change[], expects);
    const restored = await readSnapshot(pieces(await bytesOf(box.tables, box.version), length));
    t.is(restored.version, box.version);
    t.is(stateHash(restored.tables), stateHash(box.tables));
    for (const { id, specVersion } of box.tables.services.all()) {
      t.deepEqual(restored.tables.tasks.byService(id), box.tables.tasks.byService(id));
      t.is(
        restored.tables.tasks.revisionTaskCount(id, specVersion),
        box.tables.tasks.revisionTaskCount(id, specVersion),
      );
    }
  });
  await fc.assert(property, { numRuns: sized({ short: 20, full: 60 }) });
});

test('snapshot: restores the largest time after a step of the clock', async (t) => {
  const box = sandbox();
  const startedAtMs = Number.MAX_SAFE_INTEGER;
  const update = { state: 'updating', startedAtMs, message: '', targetVersion: 0 } as const;
  box.apply({ kind: 'setUpdateStatus', serviceId: S1, update });
  box.apply({ kind: 'shiftTimes', byMs: 60_000, afterMs: 0 });
  const { tables } = await readSnapshot(pieces(await bytesOf(box.tables, box.version), 100));
  t.is(tables.services.get(S1)?.update?.startedAtMs, startedAtMs);
});

test('snapshot: a restored state accepts changes like the original', async (t) => {
  const box = sandbox();
  const { tables } = await readSnapshot(pieces(await bytesOf(box.tables, 1), 10));
  const other = new Sandbox(tables);
  other.version = box.version;
  for (const each of [box, other]) {
    each.apply(createTask(S1, 3), putService('s9' as ServiceId, specOf('db')));
    each.apply({ kind: 'delete', table: 'node', id: N1 });
  }
  t.is(stateHash(other.tables), stateHash(box.tables));
});

test('snapshot: later changes do not affect a snapshot in progress', async (t) => {
  const box = new Sandbox();
  box.apply(
    putService(S1, specOf('web')),
    ...Array.from({ length: 24_000 }, (_, slot) => createTask(S1, slot)),
  );
  const before = stateHash(box.tables);
  const chunks = writeSnapshot(box.tables.copy(), 1);
  const first = (await chunks.next()).value as Uint8Array;
  box.apply(createTask(S1), putNode(N1));
  const rest = await Array.fromAsync(chunks);
  t.true(rest.length > 1, 'it is large enough to be interrupted');
  const restored = await readSnapshot(pieces(Buffer.concat([first, ...rest]), 1 << 20));
  t.is(stateHash(restored.tables), before);
});

test('snapshot: tasks that change between chunks keep the values from its start', async (t) => {
  const box = new Sandbox();
  const count = 24_000;
  box.apply(
    putService(S1, specOf('web')),
    ...Array.from({ length: count }, (_, slot) => createTask(S1, slot)),
  );
  const before = stateHash(box.tables);
  const random = seededRandom(1);
  const chunks: Uint8Array[] = [];
  for await (const chunk of writeSnapshot(box.tables.copy(), 1)) {
    chunks.push(chunk);
    const ids = box.tables.tasks.byService(S1).map(({ id }) => id);
    const some = Array.from({ length: 2_000 }, () => ids[randomInt(random, ids.length)] as TaskId);
    const [gone, changed] = [new Set(some.slice(0, 500)), some.slice(500)];
    const status = statusOf(TaskState.Running, `after chunk ${chunks.length}`);
    box.apply(...changed.map((taskId) => ({ kind: 'setTaskStatus', taskId, status }) as const));
    box.apply(...[...gone].map((id) => ({ kind: 'delete', table: 'task', id }) as const));
    box.apply(...Array.from({ length: 500 }, (_, slot) => createTask(S1, count * chunks.length + slot)));
  }
  t.true(chunks.length >= 3, 'it is large enough to be interrupted');
  const restored = await readSnapshot(pieces(Buffer.concat(chunks), 1 << 20));
  t.is(stateHash(restored.tables), before);
});

test('snapshot: writing and reading yield to the event loop', async (t) => {
  const box = new Sandbox();
  box.apply(
    putService(S1, specOf('web')),
    ...Array.from({ length: 24_000 }, (_, slot) => createTask(S1, slot)),
  );
  let turns = 0;
  let running = true;
  const tick = (): void => {
    turns++;
    if (running) setImmediate(tick);
  };
  setImmediate(tick);
  const bytes = await bytesOf(box.tables, 1);
  const afterWriting = turns;
  await readSnapshot(pieces(bytes, bytes.length));
  running = false;
  t.true(afterWriting >= 2, 'while writing');
  t.true(turns - afterWriting >= 2, 'while reading');
});

test('snapshot: truncated or damaged data is refused', async (t) => {
  const bytes = await bytesOf(sandbox().tables, 1);
  const refused = async (bent: Buffer, message: RegExp): Promise<void> => {
    await t.throwsAsync(readSnapshot(pieces(bent, 100)), { code: 'INTERNAL', message });
  };
  const trailer = bytes.length - 8;
  await refused(bytes.subarray(0, bytes.length - 1), /ends in the middle of a record/);
  await refused(bytes.subarray(0, trailer), /has no end/);
  await refused(Buffer.alloc(0), /has no end/);
  await refused(Buffer.concat([bytes, bytes]), /goes on after its end/);
  const second = 4 + bytes.readUInt32BE(0);
  await refused(bytes.subarray(second), /has no header/);
  const third = second + 4 + bytes.readUInt32BE(second);
  const withoutRow = Buffer.concat([bytes.subarray(0, second), bytes.subarray(third)]);
  await refused(withoutRow, /should have 5 rows, and has 4/);
  await refused(Buffer.from('ffffffff', 'hex'), /a record of 4294967295 bytes/);
});
