import { execFileSync } from 'node:child_process';
import { globSync, mkdtempDisposableSync, readFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { machineDisk } from '#manager/consensus/log/disk.ts';
import { dumpState } from '#manager/consensus/tools/dump-state.ts';
import { Migrator } from '#manager/leader/migrator.ts';
import { MIGRATIONS } from '#manager/migrations/all.ts';
import { StoreMachine } from '#manager/store/machine.ts';
import type { StoreView } from '#manager/store/view.ts';
import { nullLog } from '#proto/base/log.ts';
import { VirtualClock } from '#test/support/virtual-clock.ts';

const HISTORIES = join(import.meta.dirname, '../../../data/histories');
/** A directory of `.tar.zst` archives, each with the `swarm` directory of a manager that has no snapshot yet. */
const STATES = process.env['SHOAL_TEST_STATES'];

/** Returns what no migration may change. */
function keptOf(view: StoreView): object {
  const services = [...view.services.all()];
  return {
    services,
    revisions: services.flatMap(({ id }) => view.revisionsOf(id).map(({ verdict: _, ...row }) => row)),
    tasks: [...view.tasks.all()].map(({ id, desired, status: { fault: _, ...status } }) => [
      id,
      desired,
      status,
    ]),
    volumes: [...view.volumes.all()].map(({ id, copies, data }) => [id, copies, data?.nodeId, data?.stamp]),
  };
}

async function checkMigrations(t: ExecutionContext, machine: StoreMachine): Promise<void> {
  const store = machine.copy(Date.UTC(2030, 0));
  await new Migrator(MIGRATIONS, { store, clock: new VirtualClock(), log: nullLog }).maybeMigrate(
    new AbortController().signal,
  );
  const view = store.view();
  const unfinished = MIGRATIONS.filter((each) => [...each.rows(view)].some((row) => each.convert(row, view)));
  t.deepEqual(unfinished, []);
  t.deepEqual(keptOf(view), keptOf(machine.view()));
}

for (const path of globSync(join(HISTORIES, '*.entries')))
  test(`history ${basename(path, '.entries')}: one run converts all rows, and keeps specs, tasks and data`, async (t) => {
    const machine = new StoreMachine();
    const lines = readFileSync(path, 'utf8').replace(/\n$/, '').split('\n');
    machine.apply(lines.map((line, at) => ({ index: at + 1, term: 1, data: Buffer.from(line, 'base64') })));
    await checkMigrations(t, machine);
  });

for (const path of STATES ? globSync(join(STATES, '*.tar.zst')) : [])
  test(`state ${basename(path)}: one run converts all rows, and keeps specs, tasks and data`, async (t) => {
    using directory = mkdtempDisposableSync(join(tmpdir(), 'shoal-state-'));
    execFileSync('tar', ['--zstd', '-xf', path, '-C', directory.path, '--wildcards', '*/swarm/raft']);
    const [raft = ''] = globSync(join(directory.path, '**/swarm/raft'));
    const machine = new StoreMachine();
    machine.apply([...dumpState(machineDisk, raft)].filter((line) => line.kind === 'entry'));
    t.true(machine.view().services.size > 0);
    await checkMigrations(t, machine);
  });
