import type { BackupView, VolumeView } from '#proto/api/volumes.ts';
import { refused, ShoalError } from '#proto/base/errors.ts';
import { isLost } from '#proto/text/volumes.ts';
import { askToConfirm } from '../confirm.ts';
import { errorText } from '../context.ts';
import { unlessNotFound } from '../stack/retry.ts';
import { followOperation } from './follow.ts';
import { followToEnd } from './operations.ts';
import { type Client, readBackups, readVolume, readVolumes, requestOperation } from './requests.ts';
import { followTasks } from './tasks.ts';
import { ageOf, dataText } from './text.ts';

export interface RestoreOpts {
  readonly backup?: string;
  readonly node?: string;
  readonly as?: string;
  readonly yes: boolean;
  readonly detach: boolean;
}

/** Restores one volume. The request names the backup whose age was shown, even if a newer one is written meanwhile. */
export async function restore(client: Client, name: string, opts: RestoreOpts): Promise<void> {
  const backup = await announceBackup(client, name, opts.backup);
  const replaced = opts.as === undefined ? await unlessNotFound(readVolume(client, name)) : undefined;
  if (replaced && !(await askToConfirm(`Replace ${dataText(replaced)} by it?`, opts.yes)))
    throw new ShoalError('CANCELLED', `volume ${name} was not restored`);
  const started = await requestOperation(client, 'restore', name, { backup, node: opts.node, as: opts.as });
  await followToEnd(client, 'restore', started, { detach: opts.detach, resultOf: restoredText });
}

/**
 * Restores the newest backup of every lost volume, and continues after a failure. One after the other, so that the leader
 * can put volumes that share a task on one node. Such a task starts only after the last of them.
 */
export async function restoreLost(client: Client, { node, yes }: RestoreOpts): Promise<void> {
  const lost = (await readVolumes(client)).filter(isLost).map(({ Name }) => Name);
  if (lost.length === 0) return console.log('No volume is lost.');
  const chosen = await mapSuccesses(lost, async (name) => ({
    name,
    backup: await announceBackup(client, name),
  }));
  if (chosen.length > 0 && !(await askToConfirm('Replace the data of these volumes by these backups?', yes)))
    throw new ShoalError('CANCELLED', 'no volume was restored');
  const restored = await mapSuccesses(chosen, async ({ name, backup }) => {
    const volume = await followOperation(
      client,
      'restore',
      await requestOperation(client, 'restore', name, { backup, node }),
    );
    console.log(restoredText(volume));
    return volume;
  });
  await mapSuccesses(restored, (volume) => followTasks(client, [volume]));
  const left = lost.filter((name) => !restored.some(({ Name }) => Name === name));
  if (left.length > 0)
    throw refused(
      `not restored: ${left.join(', ')}. To start a volume empty instead: shoal volume reset VOLUME`,
    );
}

/** Returns the results of the items for which `work` succeeds. A failure is printed, and sets the exit code. */
async function mapSuccesses<T, R>(items: readonly T[], work: (item: T) => Promise<R>): Promise<R[]> {
  const results: R[] = [];
  for (const item of items) {
    try {
      results.push(await work(item));
    } catch (error) {
      console.error(errorText(error));
      process.exitCode = 1;
    }
  }
  return results;
}

/** Prints how old the chosen backup is, and returns its id. */
async function announceBackup(client: Client, name: string, wantedId?: string): Promise<string> {
  const { ID, At, Origin } = chooseBackup(name, await readBackups(client, name), wantedId);
  const origin = {
    'this volume': '',
    'earlier volume': ' It is of an earlier volume with this name.',
    'other cluster': ' It is of another cluster.',
  }[Origin];
  console.log(
    `Backup ${ID} of volume ${name} is ${ageOf(At, Date.now())} old (${At.replace(/\.\d+/, '')}).${origin}`,
  );
  return ID;
}

/** Returns the backup with this id, or without one the newest backup of this cluster. `backups` has the oldest first. */
export function chooseBackup(name: string, backups: readonly BackupView[], wantedId?: string): BackupView {
  const list = `see "shoal volume backups ${name}"`;
  if (backups.length === 0)
    throw new ShoalError('NOT_FOUND', `volume ${name} has no backup in its repository`);
  if (wantedId === undefined) {
    const newest = backups.findLast(({ Origin }) => Origin !== 'other cluster');
    if (newest !== undefined) return newest;
    throw refused(`all backups of volume ${name} are of other clusters: choose one with --backup; ${list}`);
  }
  const [found, ...more] = backups.filter(
    ({ ID }) => wantedId !== '' && ID.startsWith(wantedId.slice(0, ID.length)),
  );
  if (found !== undefined && more.length === 0) return found;
  throw refused(
    `volume ${name} has ${found ? 'several backups' : 'no backup'} whose id starts with "${wantedId}": ${list}`,
  );
}

function restoredText({ Name, Node }: VolumeView): string {
  return `Volume ${Name} is restored on ${Node}.`;
}
