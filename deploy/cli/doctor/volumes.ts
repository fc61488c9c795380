import type { RaftView } from '#manager/api/convert/raft-view.ts';
import type { CopyView, OutcomeView, VolumeView } from '#manager/api/volumes/replies.ts';
import type { EngineClient } from '../engine-client.ts';
import type { ApiService } from '../service-spec.ts';
import { checkAdoption } from '../volume/adoption.ts';
import { readKnownVolumes } from '../volume/requests.ts';
import { ageOf, isLost } from '../volume/text.ts';
import type { Finding } from './finding.ts';

/** An operator has seen the failure of a move by then, and a move that the managers need fails again sooner. */
const MOVE_FAILURE_MS = 86_400_000;
/** A scheduled backup may wait for another operation. */
const BACKUP_DELAY_MS_MAX = 3_600_000;

/** Returns the problems of the cluster's volumes and backups; nothing on a worker. Failed requests are left to other checks to report. */
export async function findVolumeProblems(client: Pick<EngineClient, 'call'>): Promise<Finding[]> {
  const replies = Promise.all([readKnownVolumes(client), client.call<ApiService[]>('GET', '/services')]);
  const [volumes, services] = await replies.catch(() => [[], []]);
  const raft = await client.call<Pick<RaftView, 'Backup'>>('GET', '/shoal/raft').catch(() => undefined);
  return [...checkVolumes(volumes, services, Date.now()), ...checkManagersBackup(raft?.Backup?.Error)];
}

function checkManagersBackup(error: string | undefined): Finding[] {
  if (error === undefined) return [];
  return [
    {
      level: 'warning',
      what: `the backup of the managers failed: ${error}`,
      advice: 'remove the cause, then: shoal swarm backup. "shoal swarm status" shows the last good one',
    },
  ];
}

export function checkVolumes(
  volumes: readonly VolumeView[],
  services: readonly ApiService[],
  nowMs: number,
): Finding[] {
  const findings = [
    ...volumes.flatMap((volume) => [
      ...checkData(volume),
      ...checkUsers(volume),
      ...checkMove(volume, nowMs),
      ...checkBackup(volume, nowMs),
      ...volume.Copies.flatMap((copy) => checkCopy(volume.Name, copy)),
    ]),
    ...checkAdoption(volumes, services),
  ];
  if (findings.length > 0 || !volumes.some(({ Followed }) => Followed)) return findings;
  return [{ level: 'ok', what: 'the data of all volumes is where their tasks expect it' }];
}

function checkData(volume: VolumeView): Finding[] {
  const { Name, State, Node, Message, Users } = volume;
  if (!isLost(volume)) return [];
  const waiting = Users.filter(({ Bound }) => Bound).map(({ Service }) => Service);
  const cause = State === 'missing' ? `its folder on ${Node} is missing` : `its node ${Node} is down`;
  const effect = waiting.length > 0 ? `, so no task of ${waiting.join(', ')} can start` : '';
  return [
    {
      level: waiting.length > 0 ? 'error' : 'warning',
      what: `volume ${Name}: ${cause}${effect}`,
      ...(Message && { advice: Message }),
    },
  ];
}

function checkUsers({ Users }: VolumeView): Finding[] {
  return Users.flatMap(({ Warning }) => (Warning === undefined ? [] : { level: 'warning', what: Warning }));
}

function checkMove({ Name, Outcomes }: VolumeView, nowMs: number): Finding[] {
  const failure = failureOf('move', Outcomes);
  if (failure === undefined || nowMs - Date.parse(failure.EndedAt) > MOVE_FAILURE_MS) return [];
  const what = `volume ${Name}: its move to ${failure.Node} failed ${ageOf(failure.EndedAt, nowMs)} ago: ${failure.Error}`;
  return [{ level: 'warning', what, advice: `remove the cause, then: shoal volume move ${Name}` }];
}

function checkBackup(
  { Name, Outcomes, LastBackup, NextBackupAt, Operation }: VolumeView,
  nowMs: number,
): Finding[] {
  const last =
    LastBackup === undefined ? 'it has none' : `the last good one is ${ageOf(LastBackup.At, nowMs)} old`;
  const warn = (problem: string): Finding[] => [
    {
      level: 'warning',
      what: `volume ${Name}: ${problem}`,
      advice: `remove the cause, then: shoal volume backup ${Name}`,
    },
  ];
  const failure = failureOf('backup', Outcomes);
  if (failure !== undefined)
    return warn(`its backup failed ${ageOf(failure.EndedAt, nowMs)} ago, and ${last}: ${failure.Error}`);
  if (NextBackupAt === undefined || Operation?.Kind === 'backup') return [];
  const isOverdue = nowMs - Date.parse(NextBackupAt) > BACKUP_DELAY_MS_MAX;
  return isOverdue ? warn(`a backup was due ${ageOf(NextBackupAt, nowMs)} ago, and ${last}`) : [];
}

function failureOf(kind: OutcomeView['Kind'], outcomes: readonly OutcomeView[]): OutcomeView | undefined {
  return outcomes.find(({ Kind, Failures }) => Kind === kind && Failures > 0);
}

/** A copy that a move has left is deleted by its node. */
function checkCopy(name: string, { Kind, Node, Path, Until }: CopyView): Finding[] {
  if (Kind === 'local' || Until !== undefined) return [];
  const copy = Kind === 'stray' ? `a stray copy on ${Node}` : `a copy that ${Node} has set aside in ${Path}`;
  const advice = `save what you need of it, then delete it: shoal volume rm --node ${Node} ${name}`;
  return [{ level: 'warning', what: `volume ${name} has ${copy}, which no task gets`, advice }];
}
