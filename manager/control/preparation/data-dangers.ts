import type { StackDanger } from '#proto/api/stacks.ts';
import { problemAt } from '#proto/text/deployment-problems.ts';
import { dataMountsOf, exclusiveDataOf } from '#proto/types/dangers.ts';
import { volumeSettingsOf } from '#proto/types/settings/read.ts';
import type { Mount, ServiceSpec } from '#proto/types/specs.ts';
import { tiedNodeOf } from '#proto/types/volumes/host-folders.ts';
import { stackOf } from '../../orchestrator/stacks.ts';
import type { StoreView } from '../../store/view.ts';
import { dangerAt } from '../acceptance.ts';
import { hasVolume, mountName, newDataOf, volumeMountsOf } from './mounts.ts';

/* Finds the data that a spec leaves behind, or shares with a writer of another stack. */

/** Returns the mounts whose content outlives a task: named volumes, and folders of the node that the service may write. */
function lastingMountsOf(spec: ServiceSpec): Mount[] {
  const binds =
    spec.task.container.mounts?.filter(({ type, readOnly }) => type === 'bind' && !readOnly) ?? [];
  return [...volumeMountsOf(spec), ...binds];
}

/** A mount that the service has not written data to only gives a warning. */
export function lostMounts(
  view: StoreView,
  stack: string,
  before: ServiceSpec,
  after: ServiceSpec,
): StackDanger[] {
  const mounts = lastingMountsOf(after);
  return lastingMountsOf(before).flatMap((old) => {
    const same = mounts.filter(({ source }) => source === old.source);
    if (same.some(({ target }) => target === old.target)) return [];
    const fate = same[0]
      ? `moves from ${old.target} to ${same[0].target}`
      : `is no longer used at ${old.target}; its data stays`;
    const next = mounts.find(({ target }) => target === old.target);
    const message = `${mountName(old)} ${fate}${next ? `. The service gets ${successorText(view, next)}` : ''}`;
    return dataMountsOf(before).includes(old)
      ? dangerAt(stack, after, { kind: 'data-left', key: 'volumes' }, message)
      : problemAt(stack, { service: after.name, key: 'volumes' }, message);
  });
}

function successorText(view: StoreView, mount: Mount): string {
  const place = `${mountName(mount)} there`;
  if (mount.type !== 'volume' || hasVolume(view, mount.source ?? '')) return place;
  const { folder, filesImage, dataImage } = volumeSettingsOf(mount.volume);
  return folder && (filesImage || dataImage)
    ? `the new ${place}, filled from your copy of ${folder}. What the service has written on the cluster is not copied`
    : `the new, empty ${place}`;
}

/** Describes the data that a service begins to write while a service outside its stack does. That one may be of another project. */
export function foreignWriters(view: StoreView, stack: string, spec: ServiceSpec): string[] {
  const exclusive = exclusiveDataOf(spec);
  const areApart = (other: ServiceSpec): boolean => {
    const [own, theirs] = [spec, other].map(tiedNodeOf);
    return own !== undefined && theirs !== undefined && own !== theirs;
  };
  const isWrittenOutside = ({ source = '' }: Mount): boolean =>
    [...view.services.all()].some(
      (each) =>
        stackOf(each) !== stack &&
        !each.pendingDelete &&
        exclusiveDataOf(each.spec).includes(source) &&
        !areApart(each.spec),
    );
  if (exclusive.length === 0) return [];
  return newDataOf(view, stack, spec)
    .filter((mount) => exclusive.includes(mount.source ?? '') && isWrittenOutside(mount))
    .map(
      (mount) =>
        `a service outside this stack writes to ${mountName(mount)}, too. That suits uploaded files, but corrupts a database`,
    );
}
