import { MINUTE_MS } from '#proto/base/duration.ts';
import { memoize } from '#proto/base/memoize.ts';
import type { Task } from '#proto/types/objects.ts';
import { isJob } from '#proto/types/specs.ts';
import { TaskState } from '#proto/types/states.ts';
import type { Replacement, Volume } from '#proto/types/volumes/volume.ts';
import { isActive, runningSinceMs } from '#scheduler/slots.ts';
import type { StoreView } from '../../store/view.ts';
import { peerStatesOf } from '../dependencies/peers.ts';
import { stateOf } from '../in-scope.ts';
import type { ServiceState } from '../service-state.ts';
import { isRunning, newestOf, type Slot, taskNameOf } from '../slots.ts';
import { boundVolumesOf } from './bindings.ts';

/*
 * Members are the replicas of a service that have a volume each, and services that are peers. They usually replicate one database,
 * but may be shards. So these rules only advise, ask and delay: none of them deletes data.
 */

interface Member {
  /** Such as `db.2`. */
  readonly name: string;
  readonly slot: Slot;
  readonly volumes: readonly Volume[];
}

interface Membership {
  readonly own: Member;
  /** Never empty. */
  readonly others: readonly Member[];
}

/** Returns undefined unless the volume has the data of one member among several. */
function membershipOf(view: StoreView, { id, users }: Pick<Volume, 'id' | 'users'>): Membership | undefined {
  const hasVolume = ({ volumes }: Member): boolean => volumes.some((each) => each.id === id);
  for (const { serviceId, isBound } of users) {
    const service = view.services.get(serviceId);
    if (!isBound || service === undefined || service.pendingDelete || isJob(service.spec.mode)) continue;
    const members = [stateOf(view, service), ...peerStatesOf(view, service)].flatMap((state) =>
      membersOf(state),
    );
    const [own, others] = [members.find(hasVolume), members.filter((each) => !hasVolume(each))];
    if (own !== undefined && others.length > 0) return { own, others };
  }
  return undefined;
}

/** Returns undefined unless the volume has the data of one member among several. */
export function memberNameOf(view: StoreView, volume: Volume): string | undefined {
  return membershipOf(view, volume)?.own.name;
}

export function otherMembersVolumesOf(view: StoreView, name: string): Volume[] {
  const volume = view.volumes.get(name);
  return (volume && membershipOf(view, volume))?.others.flatMap(({ volumes }) => volumes) ?? [];
}

/** Cached, because a list of volumes asks for each of them. */
const membersOf = memoize(new WeakMap<ServiceState, readonly Member[]>(), (state) =>
  state.slots
    .map((slot) => ({
      name: taskNameOf(state.service, newestOf(slot)),
      slot,
      volumes: state.volumesOf(slot.key),
    }))
    .filter(({ volumes }) => volumes.length > 0),
);

/**
 * Returns the other members that run, and may remember writes of this volume's member that a backup lacks. etcd, for example,
 * panics when its leader refers to such a write. Members that were restored since this one last started remember none.
 */
export function witnessesOf(view: StoreView, volume: Pick<Volume, 'id' | 'users'>): Member[] {
  const membership = membershipOf(view, volume);
  if (membership === undefined) return [];
  const { own, others } = membership;
  return others.filter((other) => runs(other) && (runs(own) || restoreSince(other, own) === undefined));
}

/** A member without a quorum may never become healthy. */
function runs({ slot }: Member): boolean {
  return slot.tasks.some((task) => isActive(task) && task.status.state >= TaskState.Starting);
}

/** Returns the restore that has given `member` its data, if `other` has not started since. */
function restoreSince(member: Member, other: Member): Replacement | undefined {
  const startedMs = Math.max(0, ...other.slot.tasks.map(({ status }) => status.startedAtMs ?? 0));
  return member.volumes
    .flatMap(({ data }) => (data?.replacement?.kind === 'restore' ? data.replacement : []))
    .find(({ atMs }) => atMs > startedMs);
}

/** Names some members, as in `db.1, db.3`. */
export function memberNames(members: readonly Member[]): string {
  const names = members.slice(0, NAMES_MAX).map(({ name }) => name);
  return `${names.join(', ')}${members.length > NAMES_MAX ? ` and ${members.length - NAMES_MAX} more` : ''}`;
}

const NAMES_MAX = 5;

/** Returns how a lost member continues while others run; undefined for any other volume. It has no ages. */
export function rebuildText(view: StoreView, volume: Pick<Volume, 'id' | 'users'>): string | undefined {
  if (witnessesOf(view, volume).length === 0) return undefined;
  return `run "shoal volume reset ${volume.id}" to rebuild this member from the others, if they replicate its data: see docs/guides/databases.md#rebuild-a-member`;
}

/** A majority that runs has elected its leader by then, also without a health check. */
const ELECTION_MS = 15_000;
/** The other members may need this one to become healthy. */
const ORDER_MS_MAX = 2 * MINUTE_MS;

/**
 * Holds back the restored members with the oldest backups, until a majority with newer ones has elected a leader. Each write that
 * an older backup has committed is in one of those. Otherwise the older members could elect a leader that lacks committed writes
 * of the newest, which then cannot follow it.
 */
export function waitForNewerMembers(
  view: StoreView,
  task: Task,
  nowMs: number,
): { readonly reason: string; readonly untilMs: number } | undefined {
  if (view.volumes.size === 0) return undefined;
  const volumes = boundVolumesOf(view, task);
  const volume = volumes.find(({ data }) => data?.replacement?.kind === 'restore');
  // The restore of a dump waits for this task.
  if (volume === undefined || volumes.some(({ data, operation }) => data?.pendingLoad || operation))
    return undefined;
  const { own, others = [] } = membershipOf(view, volume) ?? {};
  const restore = own && restoreSince(own, own);
  if (own === undefined || restore === undefined) return undefined;
  const newer = others.filter((other) => (restoreSince(other, own)?.asOfMs ?? 0) > restore.asOfMs);
  const majority = Math.floor((others.length + 1) / 2) + 1;
  if (newer.length < majority) return undefined;
  const electedMs = (newer.map(runningMsOf).sort((a, b) => a - b)[majority - 1] as number) + ELECTION_MS;
  const untilMs = Math.min(electedMs, Math.max(task.createdAtMs, restore.atMs) + ORDER_MS_MAX);
  if (untilMs <= nowMs) return undefined;
  const reason = `waits until ${memberNames(newer)} run, which were restored from newer backups`;
  return { reason, untilMs };
}

function runningMsOf({ slot }: Member): number {
  const task = slot.tasks.find(isRunning);
  return (task && runningSinceMs(task)) ?? Number.MAX_SAFE_INTEGER;
}
