import { callApi } from '#proto/api/client.ts';
import type { PlannedRestore, RestorePlan, RestoreWish } from '#proto/api/restores.ts';
import type { BackupView, VolumeView } from '#proto/api/volumes.ts';
import { isLost, liveWarning } from '#proto/text/volumes.ts';
import { unlessNotFound } from '../progress/retry.ts';
import { withProgress } from '../progress/waiting.ts';
import { ageOf } from '../volume-text.ts';
import type { Client } from './requests.ts';
import { readVolume } from './requests.ts';
import { zonedTimeOf } from './restore-options.ts';

/* Asks for the plan of a restore, and prints it. */

interface PlanOpts {
  /** The name of the new volume, if nothing is replaced. */
  readonly as?: string;
  readonly isLost?: boolean;
}

const ORIGINS: Readonly<Record<BackupView['Origin'], string>> = {
  'this volume': '',
  'earlier volume': ' It is of an earlier volume with this name.',
  'other cluster': ' It is of another cluster.',
};

export async function showPlan(client: Client, wish: RestoreWish, opts: PlanOpts): Promise<RestorePlan> {
  const plan = await withProgress(
    'reading the backups',
    callApi(client, 'POST /shoal/restores/plan', { body: wish }),
  );
  for (const planned of plan.Volumes) {
    console.log(sourceText(planned));
    if (planned.ReplayedAt) console.log(replayText(planned, planned.ReplayedAt));
    const volume = await unlessNotFound(readVolume(client, planned.Name));
    const live = planned.LoadsDump ? undefined : liveWarning(planned, volume);
    for (const line of [
      live ?? [],
      volume && !wish.FromAside ? newerCopyLines(volume, planned.ReplayedAt ?? planned.At) : [],
    ].flat())
      console.error(`WARNING: ${line}`);
  }
  if (wish.At !== undefined) for (const line of timeLines(plan, wish.At)) console.log(line);
  if (opts.as === undefined && !opts.isLost) for (const line of effectLines(plan)) console.log(line);
  if (opts.as === undefined && plan.DueJobs) console.log(dueJobsText(plan.DueJobs));
  for (const line of plan.Warnings) console.error(`WARNING: ${line}`);
  return plan;
}

function sourceText({ Name, BackupID, At, Origin, LoadsDump }: PlannedRestore): string {
  const what = BackupID === undefined ? 'The replaced data' : `Backup ${BackupID}`;
  const age = `${ageOf(At, Date.now())} old (${At.replace(/\.\d+/, '')})`;
  return `${what} of volume ${Name} is ${age}.${ORIGINS[Origin]}${LoadsDump ? ' Its dump will be loaded.' : ''}`;
}

function replayText({ Name, Replay }: PlannedRestore, at: string): string {
  const amount = Replay?.Until === undefined ? 'All its archived log is replayed' : 'Its log is replayed';
  return `${amount}: volume ${Name} gets every commit up to ${zonedTimeOf(at)}.`;
}

/** Says which volumes return to an earlier time than the database. */
function timeLines({ Volumes }: RestorePlan, at: string): string[] {
  const earlier = Volumes.filter(
    ({ ReplayedAt, At }) => !ReplayedAt && Date.parse(at) - Date.parse(At) >= 1_000,
  );
  return [
    `Time:      ${zonedTimeOf(at)}`,
    ...earlier.map(
      ({ Name, At }) =>
        `Earlier:   ${Name} returns to ${zonedTimeOf(At.replace(/\.\d+/, ''))}, ${ageOf(At, Date.parse(at))} before that time.`,
    ),
  ];
}

function effectLines({ Volumes }: RestorePlan): string[] {
  const replaced = Volumes.filter(({ Node }) => Node);
  if (replaced.length === 0) return [];
  const services = [...new Set(replaced.flatMap(({ Services }) => Services))].sort();
  return [
    `Replaces:  ${replaced.map(({ Name, Node }) => `${Name} on ${Node}`).join(', ')}. What was written since is set aside there.`,
    ...(services.length > 0 ? [`Restarts:  ${services.join(', ')}`] : []),
  ];
}

function dueJobsText(jobs: readonly string[]): string {
  return [
    `Due again: ${jobs.join(', ')}. The data is older than the last run, which the next "shoal deploy" repeats.`,
    '           Services that wait for its completion are stopped until then.',
    '           To undo a migration instead, follow the restore with "shoal stack rollback".',
  ].join('\n');
}

/** The standby copy, and the folder that a move has left on its source, may have more than the backup. */
function newerCopyLines(volume: VolumeView, backupAt: string): string[] {
  const { Name, Copies, Recovery } = volume;
  if (Recovery === 'failover' && isLost(volume))
    return [`Its standby copy is newer: "shoal volume failover ${Name}" takes that.`];
  // What expires on the data's own node may be half of a dump.
  return Copies.filter(({ Node }) => Node !== volume.Node)
    .filter(({ Until, Since }) => Until && Since && Date.parse(Since) > Date.parse(backupAt))
    .map(
      ({ Node, Path, Since = '' }) =>
        `${Node} still has the files from before a move, ${ageOf(Since, Date.now())} old, in ${Path}.`,
    );
}
