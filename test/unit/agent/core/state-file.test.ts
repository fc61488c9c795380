import { cpSync, existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { EngineState } from '#agent/core/state.ts';
import { FILE_DAMAGES } from '#test/support/damages.ts';

const ROWS = 20;

/** Returns the folder of an engine with rows, as a stop or a crash leaves it. */
function storedState(t: ExecutionContext, end: string): string {
  const root = mkdtempSync(join(tmpdir(), 'shoal-state-'));
  t.teardown(() => rmSync(root, { recursive: true, force: true }));
  using state = new EngineState({ folder: join(root, 'stop') });
  for (let row = 0; row < ROWS; row++) state.volumes.put(`v${row}`, { row });
  cpSync(join(root, 'stop'), join(root, 'crash'), { recursive: true });
  return join(root, end);
}

function rowsIn(folder: string, describes: readonly string[] = []): number {
  using state = new EngineState({ folder, describes });
  return state.volumes.all().length;
}

for (const [name, damage] of Object.entries(FILE_DAMAGES).filter(([one]) => one !== 'a folder')) {
  for (const [end, file] of [
    ['stop', 'engine.db'],
    ['crash', 'engine.db-wal'],
  ] as const)
    test(`engine state: ${file} is ${name} after a ${end}: refused until the loss is accepted`, (t) => {
      const folder = storedState(t, end);
      damage(join(folder, file));
      for (const _start of [1, 2])
        t.throws(() => rowsIn(folder), {
          message: new RegExp(`${folder}/${file}.*touch ${folder}/accept-loss`),
        });
      writeFileSync(join(folder, 'accept-loss'), '');
      const left = rowsIn(folder);
      t.true(left < ROWS);
      t.false(existsSync(join(folder, 'accept-loss')));
      t.is(rowsIn(folder), left);
    });

  for (const file of ['engine.serial', 'engine.db-shm', 'lock'])
    test(`engine state: ${file} is ${name}: nothing is lost`, (t) => {
      const folder = storedState(t, 'crash');
      damage(join(folder, file));
      t.is(rowsIn(folder), ROWS);
    });
}

test('engine state: the whole folder is missing, but volumes exist: refused', (t) => {
  const folder = storedState(t, 'stop');
  const volumes = join(folder, '../volumes');
  mkdirSync(join(volumes, 'lost+found'), { recursive: true });
  rmSync(folder, { recursive: true });
  t.is(rowsIn(folder, [volumes]), 0);
  mkdirSync(join(volumes, 'v1'));
  rmSync(folder, { recursive: true });
  t.throws(() => rowsIn(folder, [volumes]), { message: /engine\.db is missing/ });
});
