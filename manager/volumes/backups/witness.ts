import { MINUTE_MS } from '#proto/base/duration.ts';
import type { RepositoryAccess } from '#proto/types/volumes/assigned.ts';
import { repositoryAccessOf } from '#proto/types/volumes/repository.ts';
import { awaitsWitnesses } from '#proto/types/volumes/rules.ts';
import type { StoredBackup } from '#proto/types/volumes/stored-backup.ts';
import type { Volume } from '#proto/types/volumes/volume.ts';
import { type DutyModules, runDuty } from '../../leader/duty.ts';
import { repositoryWitnessOf, withListedBackups } from '../../orchestrator/volumes/copy-check.ts';
import { put } from '../../orchestrator/volumes/operations/operation.ts';
import { retryOutOfSequence } from '../../store/retry.ts';
import type { StoreEvent, StoreView } from '../../store/view.ts';
import { type PartsModules, volumesAccessOf } from './parts.ts';

type Modules = DutyModules & PartsModules;

interface Listing {
  readonly access: RepositoryAccess;
  readonly stored: readonly StoredBackup[];
}

/** While tasks wait. After a boot, the network or a mount may come a moment later. */
const RETRY_MS = 2_000;

/** Lists the repositories for the check of copies (orchestrator/volumes/copy-check.ts). Runs until the signal aborts. */
export function keepWitnessesListed(modules: Modules, signal: AbortSignal): Promise<void> {
  const concerns = (event: StoreEvent): boolean =>
    event.table === 'volume' && isDue(event.row) && !isDue(event.previous);
  const iterate = (): Promise<number> => runIteration(modules, signal);
  return runDuty({ name: 'backup-witnesses', concerns, iterate }, modules, signal);
}

function isDue(volume: Volume | undefined): boolean {
  return volume !== undefined && repositoryWitnessOf(volume) !== undefined;
}

function dueVolumes({ volumes }: StoreView): Volume[] {
  return [...volumes.all()].filter(isDue);
}

/** Lists all repositories at once, so that one that hangs delays no volume of another. */
async function runIteration(modules: Modules, signal: AbortSignal): Promise<number> {
  const { store, log } = modules;
  const view = store.view();
  const listings = new Map<string, Promise<Listing>>();
  const check = async ({ id, labels }: Volume): Promise<void> => {
    try {
      const whole = repositoryAccessOf(view, labels);
      const key = `${whole.repository}\n${whole.password}`;
      const listing = await listings.getOrInsertComputed(key, () => list(view, whole, modules, signal));
      await retryOutOfSequence(() => record(id, listing, modules));
    } catch (err) {
      signal.throwIfAborted();
      log.warn('cannot look for backups that are newer than the data of a volume', { volume: id, err });
    }
  };
  await Promise.all(dueVolumes(view).map(check));
  return dueVolumes(store.view()).some(({ data }) => awaitsWitnesses(data)) ? RETRY_MS : MINUTE_MS;
}

async function list(
  view: StoreView,
  whole: RepositoryAccess,
  modules: Modules,
  signal: AbortSignal,
): Promise<Listing> {
  const access = await volumesAccessOf(view, whole, modules, signal);
  return { access, stored: await modules.repositories.list(access, signal) };
}

async function record(name: string, { access, stored }: Listing, { store }: Modules): Promise<void> {
  const row = store.view().volumes.get(name);
  if (row && isDue(row))
    await store.update({
      expects: [{ table: 'volume', id: row.id, version: row.version }],
      changes: [put(withListedBackups(row, stored, access))],
    });
}
