import { INHERITED_SETTINGS, VOLUME_SETTINGS } from '../settings/volume-table.ts';
import type { LabelMap, Mount, TaskSpec } from '../specs.ts';

/*
 * The labels of a named volume that take effect while its tasks run: the leader copies them from the services' current specs
 * to the volume's row, and nodes read them there. `shoal.volume.follow` is not among them, because it decides where tasks run.
 */

const LIVE_LABELS: readonly string[] = [
  ...Object.values(INHERITED_SETTINGS),
  VOLUME_SETTINGS.backupCommand,
  VOLUME_SETTINGS.restoreCommand,
  VOLUME_SETTINGS.commandService,
  VOLUME_SETTINGS.backupExcludes,
  VOLUME_SETTINGS.allowsOverlap,
].map(({ label }) => label);

/** Returns a task spec for comparisons: without the labels whose change needs no new task. */
export function withoutLiveLabels(task: TaskSpec): TaskSpec {
  return withMounts(task, (mount) => relabelled(mount, {}));
}

/** Returns `task` with the live labels that the mounts of `other` have at the same targets. */
export function withLiveLabelsOf(task: TaskSpec, other: TaskSpec): TaskSpec {
  return withMounts(task, (mount) => {
    const wanted = liveLabelsOf(other.container.mounts?.find(({ target }) => target === mount.target));
    const present = liveLabelsOf(mount);
    return LIVE_LABELS.every((label) => wanted[label] === present[label]) ? mount : relabelled(mount, wanted);
  });
}

function withMounts(task: TaskSpec, change: (mount: Mount) => Mount): TaskSpec {
  const mounts = task.container.mounts?.map((mount) =>
    mount.type === 'volume' && mount.source ? change(mount) : mount,
  );
  return mounts === undefined ? task : { ...task, container: { ...task.container, mounts } };
}

function liveLabelsOf(mount: Mount | undefined): LabelMap {
  const labels = Object.entries(mount?.volume?.labels ?? {});
  return Object.fromEntries(labels.filter(([label]) => LIVE_LABELS.includes(label)));
}

/** Leaves no empty map or options behind, so that a mount with its first label equals that mount without it. */
function relabelled({ volume: { labels = {}, ...options } = {}, ...mount }: Mount, live: LabelMap): Mount {
  const others = Object.entries(labels).filter(([label]) => !LIVE_LABELS.includes(label));
  const all = [...others, ...Object.entries(live)];
  const volume = { ...options, ...(all.length > 0 && { labels: Object.fromEntries(all) }) };
  return Object.keys(volume).length > 0 ? { ...mount, volume } : mount;
}
