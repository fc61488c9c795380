import { setTimeout as sleep } from 'node:timers/promises';
import { callApi } from '#proto/api/client.ts';
import type { BackupView, VolumeView } from '#proto/api/volumes.ts';
import { MINUTE_MS } from '#proto/base/duration.ts';
import { refused, ShoalError } from '#proto/base/errors.ts';
import { isLost, liveWarning } from '#proto/text/volumes.ts';
import { askToConfirm } from '../confirm.ts';
import { errorText } from '../context.ts';
import { ProgressDisplay } from '../progress/display.ts';
import { unlessNotFound } from '../stack/retry.ts';
import { followOperation, POLL_MS } from './follow.ts';
import { followToEnd } from './operations.ts';
import { type Client, readBackups, readVolume, readVolumes, requestOperation } from './requests.ts';
import { followTasks } from './tasks.ts';
import { ageOf, dataText } from './text.ts';

const KNOWN_POLLS_MAX = (5 * MINUTE_MS) / POLL_MS;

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
export async function restoreLost(
  client: Client,
  { node, yes }: RestoreOpts,
  except: readonly string[] = [],
): Promise<void> {
  const lost = (await readLostVolumes(client))
    .map(({ Name }) => Name)
    .filter((name) => !except.includes(name));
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

/** Waits for nodes of unknown state: after a restore of the managers, the old nodes count as down only when they have missed their heartbeats. */
export async function readLostVolumes(client: Client): Promise<VolumeView[]> {
  using display = new ProgressDisplay();
  for (let polls = 0; polls < KNOWN_POLLS_MAX; polls++, await sleep(POLL_MS)) {
    const [nodes, volumes] = await Promise.all([callApi(client, 'GET /nodes'), readVolumes(client)]);
    const unknown = nodes.filter(
      ({ ID, Status }) =>
        !['ready', 'down'].includes(Status.State) && volumes.some(({ NodeID }) => NodeID === ID),
    );
    if (unknown.length === 0) return volumes.filter(isLost);
    display.show([
      `waiting until ${unknown.map(({ Description }) => Description.Hostname).join(', ')} is ready or down`,
    ]);
  }
  throw refused('some nodes with volumes are neither ready nor down: see "shoal node ls", and try again');
}

/** Returns the results of the items for which `work` succeeds. A failure is printed, and sets the exit code. */
export async function mapSuccesses<T, R>(items: readonly T[], work: (item: T) => Promise<R>): Promise<R[]> {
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
  const backup = chooseBackup(name, await readBackups(client, name), wantedId);
  const { ID, At, Origin } = backup;
  const origin = {
    'this volume': '',
    'earlier volume': ' It is of an earlier volume with this name.',
    'other cluster': ' It is of another cluster.',
  }[Origin];
  console.log(
    `Backup ${ID} of volume ${name} is ${ageOf(At, Date.now())} old (${At.replace(/\.\d+/, '')}).${origin}`,
  );
  const volume = await unlessNotFound(readVolume(client, name));
  for (const line of [liveWarning(backup, volume) ?? [], volume ? newerCopyLines(volume, At) : []].flat())
    console.error(`WARNING: ${line}`);
  return ID;
}

/** The standby copy, and the folder that a move has left on its source, may have more than the backup. */
function newerCopyLines(volume: VolumeView, backupAt: string): string[] {
  const { Name, Copies, Recovery } = volume;
  if (Recovery === 'failover' && isLost(volume))
    return [`Its standby copy is newer: "shoal volume failover ${Name}" takes that.`];
  return Copies.filter(({ Until, Since }) => Until && Since && Date.parse(Since) > Date.parse(backupAt)).map(
    ({ Node, Path, Since = '' }) =>
      `${Node} still has the files from before a move, ${ageOf(Since, Date.now())} old, in ${Path}.`,
  );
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

function restoredText({ Name, Node, Generation = 1 }: VolumeView): string {
  const replaced =
    Generation > 1 ? ' The replaced files are set aside on their node: see "shoal volume ls".' : '';
  return `Volume ${Name} is restored on ${Node}.${replaced}`;
}
