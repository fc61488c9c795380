import {
  appendFileSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { AuditLog } from '#agent/audit/audit-log.ts';
import { nullLog } from '#proto/base/log.ts';
import type { AuditQuery, AuditRecord } from '#proto/types/access/audit.ts';
import { ALL_RECORDS, auditRecord } from '#test/support/audit.ts';
import { VirtualClock } from '#test/support/virtual-clock.ts';

const REFUSED = { Result: 'refused', Status: 401 } as const;

function openLog(t: ExecutionContext, fileBytesMax = 1_000_000) {
  const root = mkdtempSync(join(tmpdir(), 'shoal-test-audit-'));
  const folder = join(root, 'audit');
  const clock = new VirtualClock();
  const errors: string[] = [];
  const open = (): AuditLog =>
    new AuditLog(
      { folder, fileBytesMax },
      { clock, log: { ...nullLog, error: (text) => errors.push(text) } },
    );
  const log = open();
  t.teardown(async () => {
    await log[Symbol.asyncDispose]();
    rmSync(root, { recursive: true });
  });
  return { log, open, folder, clock, errors };
}

function read(log: AuditLog, query: Partial<AuditQuery> = {}): Promise<readonly AuditRecord[]> {
  return log.read({ ...ALL_RECORDS, ...query }, new AbortController().signal);
}

test('search: each filter selects its records, and the limit keeps the newest', async (t) => {
  const { log } = openLog(t);
  log.add('changes', auditRecord(1));
  log.add('failures', auditRecord(2, { User: 'bob', ...REFUSED }));
  log.add('changes', auditRecord(3, { Action: 'container.exec', Object: 'web.1', Project: 'blog' }));
  log.add('reads', auditRecord(4, { Action: 'backup.read', Object: '', Project: '' }));
  const projects = [
    { name: 'shop', sinceMs: 2_000 },
    { name: 'blog', sinceMs: 0 },
  ];
  for (const [query, seconds] of [
    [{}, [1, 2, 3, 4]],
    [{ limit: 2 }, [3, 4]],
    [{ user: 'bob' }, [2]],
    [{ project: 'blog' }, [3]],
    [{ object: 'web' }, [1, 2]],
    [{ action: 'exec' }, [3]],
    [{ action: 'service.update', result: 'ok' }, [1]],
    [{ action: 'serv' }, []],
    [{ sinceMs: 2_000, untilMs: 3_000 }, [2, 3]],
    [{ scope: { projects } }, [2, 3]],
    [{ scope: { projects: [] } }, []],
  ] as const) {
    const found = (await read(log, query)).map(({ Time }) => Date.parse(Time) / 1_000);
    t.deepEqual(found, [...seconds], JSON.stringify(query));
  }
});

test('rotation: the oldest files go, and refusals push out no record of another kind', async (t) => {
  const { log, folder, clock } = openLog(t, 1_000);
  log.add('changes', auditRecord(0));
  log.add('failures', auditRecord(0, { ...REFUSED, User: 'bob' }));
  for (let second = 1; second <= 60; second++) {
    log.add('anonymous', auditRecord(second, { ...REFUSED, User: 'anonymous' }));
    await read(log, { limit: 1 });
    await clock.advance(60_000);
  }
  const files = readdirSync(folder);
  t.is(files.filter((name) => name.startsWith('anonymous-')).length, 4);
  for (const name of files) t.true(statSync(join(folder, name)).size <= 1_000);
  t.like(await read(log, { untilMs: 30_000 }), { length: 2, 0: { User: 'ann' }, 1: { User: 'bob' } });
  t.like(await read(log, { limit: 1 }), [{ Time: auditRecord(60).Time }]);
});

test('flood: beyond 100 refusals a minute, a sender gets one record with their number', async (t) => {
  const { log, clock } = openLog(t);
  for (let count = 0; count < 5_000; count++) log.add('failures', auditRecord(1, REFUSED));
  log.add('failures', auditRecord(2, { ...REFUSED, User: 'bob' }));
  await clock.advance(60_000);
  t.is((await read(log, { user: 'ann', action: 'service' })).length, 100);
  t.is((await read(log, { user: 'bob' })).length, 1);
  t.like(await read(log, { action: 'omitted' }), {
    length: 1,
    0: { User: 'ann', Count: 4_900, Result: 'refused' },
  });
  log.add('failures', auditRecord(3, REFUSED));
  t.is((await read(log, { user: 'ann', action: 'service' })).length, 101, 'the next minute begins anew');
});

test('flood: many addresses share one limit, and every refusal is counted', async (t) => {
  const { log } = openLog(t);
  for (let count = 0; count < 5_000; count++)
    log.add('anonymous', auditRecord(1, { ...REFUSED, Address: `2001:db8::${count}` }));
  await log[Symbol.asyncDispose]();
  const records = await read(log);
  t.is(records.length, 20 + 100 + 1);
  t.like(records.at(-1), { User: '(others)', Count: 5_000 - 120 });
});

test('files: only their owner reads them, and text of users stays within its line', async (t) => {
  const { log, folder } = openLog(t);
  const record = auditRecord(1, { Object: `"}\n${JSON.stringify(auditRecord(2))}\u001b[2J\u2028ä` });
  log.add('changes', record);
  t.deepEqual(await read(log), [record]);
  const file = join(folder, 'changes-000001.jsonl');
  t.regex(readFileSync(file, 'utf8'), /^[ -~]+\n$/);
  t.deepEqual([statSync(folder).mode & 0o777, statSync(file).mode & 0o777], [0o700, 0o600]);
});

test('restart: damaged lines and one that was cut off cost no other record', async (t) => {
  const { log, open, folder } = openLog(t);
  log.add('changes', auditRecord(1));
  await log[Symbol.asyncDispose]();
  appendFileSync(join(folder, 'changes-000001.jsonl'), 'null\n{"Time":1}\n\0\0\n{"Time":"19');
  await using next = open();
  next.add('changes', auditRecord(2));
  t.deepEqual(await read(next), [auditRecord(1), auditRecord(2)]);
});

test('failed writes: searches find the records meanwhile, and they are written later', async (t) => {
  const { log, folder, clock, errors } = openLog(t);
  symlinkSync(`${folder}-missing`, folder);
  const records = [1, 2, 3].map((second) => auditRecord(second));
  for (const record of records) log.add('changes', record);
  t.deepEqual(await read(log, { sinceMs: 2_000 }), records.slice(1));
  rmSync(folder);
  await clock.advance(1_000);
  t.deepEqual(await read(log), records);
  t.is(readFileSync(join(folder, 'changes-000001.jsonl'), 'utf8').match(/\n/g)?.length, 3);
  t.deepEqual(errors, ['cannot write audit records']);
});
