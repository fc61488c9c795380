import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'ava';
import { AuditLog } from '#agent/audit/audit-log.ts';
import { nullLog } from '#proto/base/log.ts';
import { ALL_RECORDS, auditRecord } from '#test/support/audit.ts';
import { VirtualClock } from '#test/support/virtual-clock.ts';

test('full disk: records fill the reserved space, and the rest is written once when there is room', async (t) => {
  const disk = mkdtempSync(join(tmpdir(), 'shoal-test-audit-'));
  execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=1m', 'shoal-test-disk', disk]);
  t.teardown(() => {
    execFileSync('umount', [disk]);
    rmSync(disk, { recursive: true });
  });
  const opts = { folder: join(disk, 'audit'), fileBytesMax: 65_536 };
  const open = (): AuditLog => new AuditLog(opts, { clock: new VirtualClock(), log: nullLog });
  const read = (log: AuditLog) => log.read({ ...ALL_RECORDS, limit: 1_000 }, new AbortController().signal);
  const records = Array.from({ length: 900 }, (_, second) => auditRecord(second));
  const log = open();
  log.add('changes', auditRecord(0));
  await read(log);
  t.throws(() => writeFileSync(join(disk, 'filler'), Buffer.alloc(2 ** 20)), { code: 'ENOSPC' });

  for (const record of records.slice(1)) log.add('changes', record);
  t.deepEqual(await read(log), records);
  t.true((await read(open())).length > 200, 'these would survive a crash');

  writeFileSync(join(disk, 'filler'), Buffer.alloc(2 ** 20 - opts.fileBytesMax - 8_192));
  log.add('changes', auditRecord(900));
  t.deepEqual(await read(log), [...records, auditRecord(900)], 'after a write that was cut short');

  rmSync(join(disk, 'filler'));
  await log[Symbol.asyncDispose]();
  t.deepEqual(await read(open()), [...records, auditRecord(900)]);
});
