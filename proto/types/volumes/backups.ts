import { DAY_MS, MINUTE_MS } from '../../base/duration.ts';
import { refused, ShoalError } from '../../base/errors.ts';
import { isContainerId } from '../hostnames.ts';
import type { RepositoryAccess } from './assigned.ts';
import { BACKUP_CONTENTS } from './contents.ts';
import { choiceText, isOfManagers, refuseFork, tipsOf } from './forks.ts';
import { formatAncestors, isOfCluster, parseAncestors, type Writer } from './lines.ts';
import { baseOf, neededBasesOf, tagsOfBase } from './log-archive.ts';
import type { BackupSubject, StoredBackup } from './stored-backup.ts';
import type { BackupChoice } from './volume.ts';

/* Which backups in a repository belong together, and which one a restore takes. */

export { type BackupSubject, isOfCluster, type StoredBackup };

/**
 * Returns the tags that all backups of one series have. A retention applies to one series. A new line begins a new one,
 * so that a restored cluster deletes no backups of the original.
 */
export function seriesTagsOf({ clusterId, epoch, line, volume, holdsImages }: BackupSubject): string[] {
  const subject = volume
    ? [`volume=${volume.name}`, `uid=${volume.uid}`]
    : [holdsImages ? 'images' : 'managers'];
  return [
    'shoal',
    `cluster=${clusterId}`,
    `epoch=${epoch}`,
    ...(line ? [`line=${line.id}`] : []),
    ...subject,
  ];
}

export function tagsOf(subject: BackupSubject): string[] {
  const { volume, isLive, isMoved, imagesId, moment, stack, contents, line } = subject;
  const more = [
    volume && `generation=${volume.generation}`,
    subject.markCount !== undefined && `mark=${subject.markCount}`,
    isLive && 'live',
    isMoved && 'moved',
    subject.isForDeployment && 'deployment',
    contents,
    stack && `stack=${stack}`,
    subject.hostname && `hostname=${subject.hostname}`,
    subject.volumesElsewhere && `elsewhere=${subject.volumesElsewhere.join('+')}`,
    moment && `moment=${[moment.beganAtMs, ...moment.volumes].join('+')}`,
    subject.isInPart && 'part',
    imagesId && `images=${imagesId}`,
    !volume && line && `ancestors=${formatAncestors(line.ancestors)}`,
  ];
  return [
    ...seriesTagsOf(subject),
    ...more.flatMap((tag) => tag || []),
    ...(subject.base ? tagsOfBase(subject.base) : []),
  ];
}

/** Returns undefined for a snapshot that Shoal has not written. */
export function subjectOf(tags: readonly string[]): BackupSubject | undefined {
  const [clusterId, epoch, name, uid, generation, imagesId, stack, moment, id, ancestors, elsewhere] = [
    'cluster',
    'epoch',
    'volume',
    'uid',
    'generation',
    'images',
    'stack',
    'moment',
    'line',
    'ancestors',
    'elsewhere',
  ].map((key) => tags.find((tag) => tag.startsWith(`${key}=`))?.slice(key.length + 1));
  if (!tags.includes('shoal') || clusterId === undefined || !/^\d+$/.test(epoch ?? '')) return undefined;
  const cluster = {
    clusterId,
    epoch: Number(epoch),
    ...(id && { line: { id, ancestors: parseAncestors(ancestors) } }),
    ...(tags.includes('part') && { isInPart: true }),
  };
  if (tags.includes('managers')) return { ...cluster, ...(imagesId && { imagesId }) };
  if (tags.includes('images')) return { ...cluster, holdsImages: true };
  if (name === undefined || uid === undefined) return undefined;
  const contents = BACKUP_CONTENTS.find((word) => tags.includes(word));
  const hostname = tags.find((tag) => tag.startsWith('hostname='))?.slice('hostname='.length);
  const markCount = tags.find((tag) => /^mark=\d{1,15}$/.test(tag))?.slice('mark='.length);
  const base = baseOf(tags);
  return {
    ...cluster,
    ...(base && { base }),
    volume: { name, uid, generation: Number(generation) || 0 },
    ...(markCount && { markCount: Number(markCount) }),
    ...(tags.includes('live') && { isLive: true }),
    ...(tags.includes('moved') && { isMoved: true }),
    ...(tags.includes('deployment') && { isForDeployment: true }),
    ...(contents && { contents }),
    ...(stack && { stack }),
    ...(isContainerId(hostname) && { hostname }),
    ...(elsewhere && { volumesElsewhere: elsewhere.split('+') }),
    ...momentIn(moment),
  };
}

function momentIn(tag = ''): Pick<BackupSubject, 'moment'> {
  const [time = '', ...volumes] = tag.split('+');
  return /^\d{1,15}$/.test(time) ? { moment: { beganAtMs: Number(time), volumes } } : {};
}

/** Returns the backup of a volume that a restore takes. `backups` are sorted by time. Throws NOT_FOUND, and at a fork. */
export function chooseVolumeBackup(
  backups: readonly StoredBackup[],
  { volume, backupId }: BackupChoice,
  access: Writer & Pick<RepositoryAccess, 'repository'>,
): StoredBackup {
  const named = backups.filter((backup) => backup.volume?.name === volume);
  const none = `repository ${access.repository} has no backup`;
  if (backupId !== undefined)
    return byId(
      named,
      backupId,
      `${none} ${backupId} of volume ${volume}: see "shoal volume backups ${volume}"`,
    );
  const newest = named.findLast((backup) => isOfCluster(backup, access));
  if (newest !== undefined) {
    refuseFork(newest, named, access);
    return newest;
  }
  const other = named.at(-1);
  throw notFound(
    other === undefined
      ? `${none} of volume ${volume}: check the name and the label shoal.backup.repository, or start empty with "shoal volume reset"`
      : `${none} of volume ${volume} from this cluster: to take the newest one of another ${other.clusterId === access.clusterId ? 'line' : 'cluster'}, add --backup ${other.id}`,
  );
}

/** Returns the backup of the managers that a restore takes. `backups` are sorted by time. Throws NOT_FOUND, and at a fork. */
export function chooseManagersBackup(
  backups: readonly StoredBackup[],
  backupId: string | undefined,
  repository: string,
): StoredBackup {
  const ofManagers = backups.filter(isOfManagers);
  const none = `repository ${repository} has no backup`;
  if (backupId !== undefined)
    return byId(
      ofManagers,
      backupId,
      `${none} ${backupId} of managers: without --backup, the newest is taken`,
    );
  const tips = tipsOf(backups);
  if (tips[0] === undefined) throw notFound(`${none} of managers: check its location`);
  if (tips.length === 1) return tips[0];
  const clusters = new Set(tips.map(({ clusterId }) => clusterId)).size;
  const found = clusters === tips.length ? `of ${clusters} clusters` : `that fork into ${tips.length} lines`;
  const choices = tips.map((tip) => `\n  ${choiceText(tip, backups)}`);
  throw refused(`repository ${repository} has backups ${found}: add one of these options${choices.join('')}`);
}

/** Repeated attempts of a failing migration must not push out the backup from before the first. */
const DEPLOYMENTS_KEPT_MS = 7 * DAY_MS;
/** New backups must not push out the one from before a mistake that is noticed a day later. */
const RECENT_MS = 2 * DAY_MS;
/** Each listing reads all snapshots. So before this many, one of each period is enough: at most 293 are recent. */
const RECENT_ALL_MAX = 100;
const RECENT_PERIOD_MS = 15 * MINUTE_MS;

/** Returns the ids of the backups that stay because of their age, whatever the label says. */
function recentIdsOf(series: readonly StoredBackup[], nowMs: number): Set<string> {
  const recent = series.filter(({ atMs }) => atMs > nowMs - RECENT_MS);
  const lastOfPeriods = new Map(recent.map((each) => [Math.floor(each.atMs / RECENT_PERIOD_MS), each]));
  return new Set([...lastOfPeriods.values(), ...recent.slice(-RECENT_ALL_MAX)].map(({ id }) => id));
}

/**
 * Returns those of the `expired` backups of a series that may be deleted. The last one of each generation that a restore, reset
 * or failover has replaced stays, because it may be the only copy of that data. So does one that a database's log needs.
 * `series` is sorted by time.
 */
export function deletableOf(
  series: readonly StoredBackup[],
  expired: readonly StoredBackup[],
  nowMs: number,
): StoredBackup[] {
  const recent = recentIdsOf(series, nowMs);
  const bases = new Set(neededBasesOf(series, nowMs).map(({ id }) => id));
  const lastOf = new Map(series.map((backup) => [backup.volume?.generation ?? 0, backup]));
  const isKept = ({ id, volume }: StoredBackup): boolean =>
    volume !== undefined &&
    lastOf.get(volume.generation)?.id === id &&
    !lastOf.get(volume.generation + 1)?.isMoved;
  const keptFromMs = (series.at(-1)?.atMs ?? 0) - DEPLOYMENTS_KEPT_MS;
  return expired.filter(
    (backup) =>
      !recent.has(backup.id) &&
      !bases.has(backup.id) &&
      !isKept(backup) &&
      !(backup.isForDeployment && backup.atMs > keptFromMs),
  );
}

/** `id` may be a prefix, or restic's long id. */
function byId(backups: readonly StoredBackup[], id: string, missing: string): StoredBackup {
  const [found, another] = backups.filter((backup) => backup.id.startsWith(id) || id.startsWith(backup.id));
  if (found === undefined) throw notFound(missing);
  if (another === undefined) return found;
  throw new ShoalError(
    'INVALID_ARGUMENT',
    `the ids of several backups begin with "${id}": give the whole id`,
  );
}

function notFound(message: string): ShoalError {
  return new ShoalError('NOT_FOUND', message);
}
