import type { UseView } from '#proto/api/services.ts';
import { projectOf } from '#proto/types/access/owners.ts';
import { acmeFilesOf, routeFileIdsOf } from '../../orchestrator/routes/files.ts';
import type { SecretOrConfigKind } from '../../orchestrator/secret-versions.ts';
import { secretAndConfigIdsOf, versionOf } from '../../orchestrator/secret-versions.ts';
import { whyBackupsNeed } from '../../orchestrator/volumes/backup-secrets.ts';
import type { StoreView } from '../../store/view.ts';
import { timestamp } from './time.ts';

export function useViews(view: StoreView, kind: SecretOrConfigKind): UseView[] {
  const uses = view.services
    .byPrefix('')
    .filter(({ pendingDelete }) => !pendingDelete)
    .flatMap(({ spec }) => {
      const ids = new Set([...secretAndConfigIdsOf(spec.task), ...routeFileIdsOf(view, spec)]);
      return Array.from(ids, (id) => ({ id, service: spec.name }));
    });
  const usesById = Map.groupBy(uses, ({ id }) => id);
  const acmeFiles = acmeFilesOf(view);
  const views = Array.from(view[`${kind}s`].all(), (object): UseView => {
    const current = versionOf(object.spec);
    const isForBackups = kind === 'secret' && whyBackupsNeed(view, object) !== undefined;
    return {
      ID: object.id,
      Name: object.spec.name,
      Project: projectOf(view, kind, object),
      ...(current !== undefined && { VersionOf: current }),
      CreatedAt: timestamp(object.createdAtMs),
      Services: (usesById.get(object.id) ?? []).map(({ service }) => service).sort(),
      OtherUses: [
        ...(isForBackups ? (['backups'] as const) : []),
        ...(acmeFiles.has(object.id) ? (['certificates'] as const) : []),
      ],
    };
  });
  return views.sort((a, b) => (a.Name < b.Name ? -1 : 1));
}
