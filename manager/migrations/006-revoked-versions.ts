import type { SecretOrConfig } from '#proto/types/objects.ts';
import {
  answersToName,
  asRevoked,
  isRevoked,
  putSecretOrConfig,
  secretAndConfigIdsOf,
  versionOf,
} from '../orchestrator/secret-versions.ts';
import { servicesOfStack, stackOf } from '../orchestrator/stacks.ts';
import type { StoreView } from '../store/view.ts';
import type { Migration } from './migration.ts';

/** Release 0.6.0 did not mark the versions of a secret or config from before a rotation, so a rollback would restore them. */
export const revokedVersions: Migration<SecretOrConfig> = {
  name: '006-revoked-versions',
  rows: ({ secrets, configs }) => [...secrets.all(), ...configs.all()],
  convert(row, view) {
    const { id, version, spec, createdAtMs } = row;
    const name = versionOf(spec);
    if (name === undefined || isRevoked(spec) || isAboutToBeDeployed(view, row)) return undefined;
    const kind = view.secrets.get(id) ? 'secret' : 'config';
    const later = [...view[`${kind}s`].all()].filter(
      (each) => each.createdAtMs > createdAtMs && answersToName(each, name) && !isRevoked(each.spec),
    );
    if (!later.some((each) => isFromRotation(view, each))) return undefined;
    return {
      expects: [{ table: kind, id, version }],
      changes: [putSecretOrConfig(kind, id, asRevoked(spec))],
    };
  },
};

function isAboutToBeDeployed({ deployments }: StoreView, row: SecretOrConfig): boolean {
  return deployments
    .unfinishedOf(stackOf(row) ?? '')
    .some(({ spec }) => spec.services.some(({ task }) => secretAndConfigIdsOf(task).includes(row.id)));
}

/** Outside stacks, only rotations make versions. In a stack, only a rotation writes a version and its services at once. */
function isFromRotation(view: StoreView, row: SecretOrConfig): boolean {
  const stack = stackOf(row);
  if (stack === undefined) return true;
  if (view.deployments.byStack(stack).some(({ createdAtMs }) => createdAtMs === row.createdAtMs))
    return false;
  return servicesOfStack(view, stack)
    .flatMap(({ id }) => view.revisionsOf(id))
    .some(
      ({ createdAtMs, task }) =>
        createdAtMs === row.createdAtMs && secretAndConfigIdsOf(task).includes(row.id),
    );
}
