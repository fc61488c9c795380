import type { Deployment } from '#proto/types/deployment.ts';
import type { SecretOrConfig } from '#proto/types/objects.ts';
import { answersToName, type SecretOrConfigKind } from '../../orchestrator/secret-versions.ts';
import type { StoreView } from '../../store/view.ts';

/*
 * Tells the versions of a secret or config that a stack's files have given from those of rotations. A deployment that keeps a
 * rotated version lists both: the older one, which its files had, stays stored for the next comparison, and the newer one
 * keeps the name. Pure.
 */

/** A secret or config of a stack, by its current version. */
export interface StackFile {
  readonly stack: string;
  readonly kind: SecretOrConfigKind;
  readonly current: SecretOrConfig;
}

/** Whether the current version has replaced that of the stack's files, outside a deployment. */
export function isRotated(view: StoreView, file: StackFile): boolean {
  const { kind, current } = file;
  const deployments = deploymentsOfFiles(view, file);
  const hasOtherVersion = (): boolean =>
    [...view[`${kind}s`].all()].some(
      (each) => each.id !== current.id && answersToName(each, current.spec.name),
    );
  if (isFromFiles(view, file, current)) return false;
  return deployments.some(({ status }) => status.result === 'succeeded') || hasOtherVersion();
}

/** Whether rotations have replaced a version since the files last changed. Files with its content are then out of date. */
export function isRotatedAway(view: StoreView, file: StackFile, version: SecretOrConfig): boolean {
  if (version.createdAtMs >= file.current.createdAtMs || !isRotated(view, file)) return false;
  const last = deploymentsOfFiles(view, file)
    .filter(({ status }) => status.result === 'succeeded')
    .flatMap((deployment) => versionInFiles(view, file, deployment) ?? [])
    .at(-1);
  if (last === undefined || last.id === version.id) return true;
  // Files that follow a rotation change nothing, so no deployment records their content.
  return version.createdAtMs > last.createdAtMs && !isFromFiles(view, file, version);
}

/** A rollback reads no files. */
function deploymentsOfFiles({ deployments }: StoreView, { stack }: StackFile): Deployment[] {
  return deployments.byStack(stack).filter(({ spec }) => spec.restores === undefined);
}

function isFromFiles(view: StoreView, file: StackFile, version: SecretOrConfig): boolean {
  const table = view[`${file.kind}s`];
  return deploymentsOfFiles(view, file).some((deployment) => {
    const ids = deployment.spec[`${file.kind}s`];
    if (!ids.includes(version.id)) return false;
    // A removed version may have been that of the files. A deployment's own versions are created in its transaction.
    return ids.some((id) => table.get(id) === undefined)
      ? version.createdAtMs === deployment.createdAtMs
      : versionInFiles(view, file, deployment)?.id === version.id;
  });
}

function versionInFiles(
  view: StoreView,
  { kind, current }: StackFile,
  { spec }: Deployment,
): SecretOrConfig | undefined {
  return spec[`${kind}s`]
    .flatMap((id) => view[`${kind}s`].get(id) ?? [])
    .filter((version) => answersToName(version, current.spec.name))
    .sort((a, b) => a.createdAtMs - b.createdAtMs)[0];
}
