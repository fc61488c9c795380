import { createHash } from 'node:crypto';
import { mkdirSync, statSync, truncateSync, writeFileSync } from 'node:fs';
import { DatabaseSync } from 'node:sqlite';
import test from 'ava';
import { BlockStore, databaseFiles } from '#agent/core/logs/kept/block-store.ts';
import { LogKeeper } from '#agent/core/logs/kept/keeper.ts';
import { fairShareBytes, keptLogLimits } from '#agent/core/logs/kept/limits.ts';
import { nullLog } from '#proto/base/log.ts';
import { LogLab, taskOf } from '#test/support/engine/log-lab.ts';
import fc from '#test/support/fast-check.ts';
import { VirtualClock } from '#test/support/virtual-clock.ts';

const [WEB, DB] = [taskOf('web'), taskOf('db')];
const MIB = 1024 * 1024;

/** Numbered lines of 1,000 bytes that take about 500 when compressed. */
function noise(from: number, count: number): string {
  const hash = (index: number): string =>
    createHash('shake128', { outputLength: 495 }).update(`${index}`).digest('hex');
  return Array.from({ length: count }, (_, at) => `${String(from + at).padEnd(9)}${hash(from + at)}\n`).join(
    '',
  );
}

function numbers(lines: readonly string[]): number[] {
  return lines.map((line) => Number.parseInt(line, 10));
}

test('shares: all services fit, and none at or below an even share loses anything', async (t) => {
  const anySizes = fc.array(fc.nat(1_000), { minLength: 1 });
  const property = fc.property(anySizes, fc.nat(3_000), fc.nat(1_200), (sizes, bytesMax, serviceBytesMax) => {
    const allowed = fairShareBytes(sizes, keptLogLimits({ bytesMax, serviceBytesMax }));
    const total = sizes.reduce((sum, size) => sum + Math.min(size, allowed), 0);
    t.true(total <= bytesMax + 1e-6 && allowed <= serviceBytesMax);
    t.true(allowed >= Math.min(serviceBytesMax, bytesMax / sizes.length) - 1e-6);
    t.true(allowed === serviceBytesMax || total >= bytesMax - 1e-6, 'no room is wasted');
  });
  await fc.assert(property);
});

test('retention: each service keeps its newest lines without a gap, and noisy ones push out no quiet one', async (t) => {
  const anyBurst = fc.record({
    service: fc.constantFrom('a', 'b', 'c'),
    count: fc.integer({ min: 1, max: 900 }),
  });
  const property = fc.property(fc.array(anyBurst, { minLength: 8, maxLength: 12 }), (bursts) => {
    using lab = new LogLab();
    const written = new Map<string, number>();
    lab.write(DB, noise(0, 100));
    lab.remove(DB);
    for (const [index, { service, count }] of bursts.entries()) {
      const task = taskOf(service, `t${index}`);
      lab.write(task, noise(written.get(service) ?? 0, count));
      written.set(service, (written.get(service) ?? 0) + count);
      lab.remove(task);
      lab.compress({ bytesMax: MIB, serviceBytesMax: MIB / 2 });
    }
    t.is(lab.find({ names: ['db'] }).length, 100);
    t.true(statSync(databaseFiles(lab.folder)[0]).size <= 1.1 * MIB);
    for (const [service, count] of written) {
      // The oldest line may have lost its beginning.
      const kept = numbers(lab.find({ names: [service] }).filter(({ length }) => length === 1_000));
      t.true(kept.length >= Math.min(count, 200));
      t.deepEqual(
        kept,
        Array.from(kept, (_, at) => count - kept.length + at),
      );
    }
  });
  await fc.assert(property, { numRuns: 5 });
});

test('retention: blocks are removed at their age, and their task with the last one', (t) => {
  using lab = new LogLab();
  for (const task of [WEB, DB]) {
    lab.nowMs += 1_000;
    lab.write(task, `${task.id}\n`);
    lab.remove(task);
  }
  lab.compress({ ageMsMax: 500 });
  t.deepEqual(lab.find(), ['db\n']);
  t.is(lab.compress({ ageMsMax: 500 }).oldestMs, lab.nowMs);
  lab.nowMs += 1_000;
  t.is(lab.compress({ ageMsMax: 500 }).oldestMs, undefined);
  using store = BlockStore.forWriting(lab.folder);
  t.deepEqual(
    store.tasksSince('', () => true),
    [],
  );
});

test('crash: a file that is in the container, the queue and the store at once gives each line once', (t) => {
  using lab = new LogLab();
  lab.write(WEB, noise(0, 300));
  // The daemon is killed before it removes the container, and again after each commit.
  for (const more of [0, 1]) {
    lab.queue.add(WEB, lab.pathOf(WEB));
    t.is(lab.find().length, 300);
    lab.compress();
    if (more) lab.write(WEB, noise(300, 300));
  }
  lab.remove(WEB);
  const all = Array.from({ length: 600 }, (_, at) => at);
  t.deepEqual(numbers(lab.find()), all);
  lab.compress();
  t.deepEqual([numbers(lab.find()), lab.queue.list()], [all, []]);
});

test('turns: a quiet service is stored in the first round, and a noisy one gives up what exceeds the queue', (t) => {
  using lab = new LogLab();
  lab.write(WEB, 'oldest\n');
  lab.rotate(WEB);
  lab.write(WEB, 'old\n');
  truncateSync(lab.pathOf(WEB), 300 * MIB);
  lab.remove(WEB);
  lab.write(DB, 'quiet\n');
  lab.remove(DB);
  const { hasMore, losses } = lab.compress({ bytesMax: MIB });
  t.true(hasMore);
  t.deepEqual(new Set(losses), new Set(['the oldest lines of service web: too many wait to be compressed']));
  t.deepEqual(
    lab.queue.list().map(({ taskId }) => taskId),
    ['web'],
  );
});

test('damage: a database that cannot be read is replaced, and the queue is stored in the new one', (t) => {
  using lab = new LogLab();
  writeFileSync(databaseFiles(lab.folder)[0], 'no database'.repeat(1_000));
  lab.write(WEB, 'line\n');
  lab.remove(WEB);
  t.regex(lab.compress().losses.join(), /their database is damaged/);
  t.like(lab.compress(), { hasMore: false, losses: [] });
  t.deepEqual(lab.find(), ['line\n']);
});

test('damage: a block that cannot be unpacked loses only its own lines', (t) => {
  using lab = new LogLab();
  for (const line of ['first\n', 'damaged\n', 'last\n']) {
    lab.write(WEB, line);
    lab.rotate(WEB);
  }
  lab.compress();
  using database = new DatabaseSync(databaseFiles(lab.folder)[0]);
  database.exec(`UPDATE blocks SET data = x'0102030405060708' WHERE id = 2`);
  t.deepEqual(lab.find(), ['first\n', 'last\n']);
  t.regex(
    lab.find({ node: 'w1' }).at(-1) ?? '',
    /^{"warning":"1 KiB of the kept log of task web on node w1 are damaged/,
  );
});

test('damage: a queue that cannot be changed does not stop the start of the daemon', async (t) => {
  using lab = new LogLab();
  mkdirSync(lab.queue.pathOf({ taskId: 'web', name: 'leftover' }, 'json'), { recursive: true });
  const modules = { clock: new VirtualClock(), log: nullLog, presentTasks: () => [] };
  await using keeper = new LogKeeper({ folder: lab.folder, limits: keptLogLimits() }, modules);
  t.notThrows(() => keeper.start());
});
