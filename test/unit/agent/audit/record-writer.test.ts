import test from 'ava';
import { RecordWriter } from '#agent/audit/record-writer.ts';
import { nullLog } from '#proto/base/log.ts';
import { auditRecord } from '#test/support/audit.ts';
import { VirtualClock } from '#test/support/virtual-clock.ts';

/** Returns a writer whose disk has room for some lines. */
function writerWith(room: number) {
  const disk = { room, lines: [] as string[], synced: 0 };
  const append = async (lines: readonly string[]): Promise<number> => {
    const taken = lines.slice(0, disk.room - disk.lines.length);
    if (taken.length === 0) throw new Error('no space left on device');
    disk.lines.push(...taken);
    return taken.length;
  };
  const sync = async (): Promise<void> => {
    disk.synced = disk.lines.length;
  };
  const [clock, logged] = [new VirtualClock(), [] as unknown[]];
  const writer = new RecordWriter({
    series: { append, sync },
    onWrite: () => undefined,
    clock,
    log: { ...nullLog, error: (_, fields) => logged.push(fields?.['record']) },
  });
  return { writer, disk, clock, logged };
}

test('full disk: each record is written once, and those beyond the queue are counted', async (t) => {
  const { writer, disk, clock } = writerWith(2);
  for (let second = 0; second < 5_010; second++) writer.add(auditRecord(second));
  await writer.idle();
  const loss = { Action: 'audit.lost', Count: 10, Time: auditRecord(5_000).Time };
  t.like(writer.unwritten(), { length: 4_999, 0: auditRecord(2), 4998: loss });
  disk.room = 10_000;
  await clock.advance(1_000);
  await writer.idle();
  t.deepEqual([disk.lines.length, new Set(disk.lines).size, writer.unwritten()], [5_001, 5_001, []]);
  t.like(JSON.parse(disk.lines.at(-1) ?? ''), loss);
});

test("shutdown: records that the disk refuses go to the daemon's log", async (t) => {
  const { writer, logged } = writerWith(1);
  for (const second of [1, 2]) writer.add(auditRecord(second));
  await writer[Symbol.asyncDispose]();
  t.deepEqual(logged.filter(Boolean), [JSON.stringify(auditRecord(2))]);
});

test('sync: follows a write after a second', async (t) => {
  const { writer, disk, clock } = writerWith(10);
  writer.add(auditRecord(1));
  await writer.idle();
  t.is(disk.synced, 0);
  await clock.advance(1_000);
  await writer.idle();
  t.is(disk.synced, 1);
});
