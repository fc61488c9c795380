import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { EventBus } from '#agent/core/events.ts';
import { FileHelpers } from '#agent/core/files/helpers/file-helpers.ts';
import { VolumeClaims } from '#agent/core/files/volume-claims.ts';
import { LocalVolumes } from '#agent/core/files/volumes.ts';
import type { JsonTable } from '#agent/core/state.ts';
import { nullLog } from '#proto/base/log.ts';
import { seededRandom } from '#proto/base/random.ts';
import { VirtualClock } from '#test/support/virtual-clock.ts';

/** Returns a table that keeps its rows like the database of a daemon that restarts. */
function notes(): JsonTable<unknown> & { rows: Map<string, unknown> } {
  const rows = new Map<string, unknown>();
  return {
    rows,
    put: (id, value) => void rows.set(id, value),
    get: (id) => rows.get(id),
    all: () => [...rows.values()],
    delete: (id) => void rows.delete(id),
  };
}

function scratch(t: ExecutionContext): string {
  const folder = mkdtempSync(join(tmpdir(), 'shoal-test-volumes-'));
  t.teardown(() => rmSync(folder, { recursive: true, force: true }));
  return folder;
}

function open(folder: string, table: JsonTable<unknown>): LocalVolumes {
  const [clock, random] = [new VirtualClock(), seededRandom(1)];
  return new LocalVolumes(
    { folder },
    {
      table,
      events: new EventBus({ clock }),
      clock,
      random,
      log: nullLog,
      helpers: new FileHelpers({}, { clock }),
      claims: new VolumeClaims(notes()),
      usedBy: () => [],
    },
  );
}

test('volumes: a crash during creation leaves no folder without a record', (t) => {
  const [folder, table] = [scratch(t), notes()];
  const crash = { ...table, put: () => t.false(existsSync(join(folder, 'data')), 'the note comes first') };
  open(folder, crash).create({ name: 'data' });
});

test('volumes: if the folder cannot be created, no record is left', (t) => {
  const [folder, table] = [scratch(t), notes()];
  writeFileSync(join(folder, 'data'), 'in its place');
  t.throws(() => open(folder, table).create({ name: 'data' }));
  t.deepEqual([...table.rows], []);
});

test('volumes: a removal that crashed before its record was deleted is undone', async (t) => {
  const [folder, table] = [scratch(t), notes()];
  const volumes = open(folder, table);
  volumes.create({ name: 'data' });
  writeFileSync(join(volumes.path('data'), 'kept'), 'all of it');
  const crash = (): never => {
    throw new Error('killed');
  };
  await t.throwsAsync(open(folder, { ...table, delete: crash }).remove('data'), { message: 'killed' });
  const next = open(folder, table);
  t.is(readFileSync(join(next.path('data'), 'kept'), 'utf8'), 'all of it');
});

test('volumes: a removal that crashed after its record was deleted is completed', (t) => {
  const [folder, table] = [scratch(t), notes()];
  mkdirSync(join(folder, '.removed-data', '_data'), { recursive: true });
  open(folder, table);
  t.deepEqual(readdirSync(folder), []);
});

test('volumes: a copy of image files that a crash or a failure has interrupted is undone', async (t) => {
  const [folder, table] = [scratch(t), notes()];
  const volumes = open(folder, table);
  for (const name of ['crashed', 'failed', 'whole']) volumes.create({ name });
  const write = (name: string): void => writeFileSync(join(volumes.path(name), 'file'), 'content');
  await volumes.fill('whole', async () => write('whole'));
  const failed = volumes.fill('failed', async () => {
    write('failed');
    throw new Error('no space');
  });
  await t.throwsAsync(failed, { message: 'no space' });
  t.deepEqual(readdirSync(volumes.path('failed')), []);
  await new Promise<void>((copying) => {
    void volumes.fill('crashed', () => new Promise(() => copying(write('crashed'))));
  });
  open(folder, table);
  t.deepEqual(readdirSync(volumes.path('crashed')), []);
  t.deepEqual(readdirSync(volumes.path('whole')), ['file']);
});
