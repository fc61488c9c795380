import { Readable } from 'node:stream';
import type { RestoredManagersView } from '#proto/api/managers.ts';
import type { BodyOf } from '#proto/api/routes.ts';
import { type Answer, implement } from '#proto/api/routes.ts';
import { booleanField, decodeBody, objectField, textField } from '#proto/api/specs/fields.ts';
import { invalid } from '#proto/base/errors.ts';
import type { Route } from '#proto/http/router.ts';
import { type ApiRequest, emptyReply, json } from '#proto/http/types.ts';
import { REPOSITORY } from '#proto/types/settings/backup-types.ts';
import type { RepositoryAccess } from '#proto/types/volumes/assigned.ts';
import { chooseManagersBackup } from '#proto/types/volumes/backups.ts';
import { parseKeys, parsePassword, repositoryAccessOf } from '#proto/types/volumes/repository.ts';
import { readBackup } from '../../api/backup.ts';
import { managersBackupView, volumeBackupViews } from '../../api/convert/backup-replies.ts';
import { restoreRequest } from '../../api/convert/swarm-requests.ts';
import { type Handlers, handlersOf } from '../../api/handlers.ts';
import type { OperatorLifecycle } from '../../api/lifecycle.ts';
import type { ClusterApiModules } from '../../api/manager.ts';
import { findVolume } from '../../orchestrator/volumes/operations/requests.ts';
import { wholeOf } from '../../store/view.ts';
import type { Repositories } from './repositories.ts';

export interface RepositoryApiModules extends Pick<ClusterApiModules, 'manager' | 'clock'> {
  readonly repositories: Pick<Repositories, 'list' | 'readFile'>;
  readonly lifecycle: Pick<OperatorLifecycle, 'restore'>;
}

/** Returns the routes that start and show the managers' backup. */
export function managersBackupRoutes({ reads, writes }: Handlers): Route[] {
  return [
    implement(
      'GET /shoal/managers-backup',
      reads(({ cluster }) => json(managersBackupView(cluster) ?? null)),
    ),
    implement(
      'POST /shoal/managers-backup',
      writes(async ({ control }) => {
        await control.cluster.startBackup();
        return emptyReply();
      }),
    ),
  ];
}

/** Returns the routes for which the answering node reads a repository. */
export function repositoryRoutes(modules: RepositoryApiModules): Route[] {
  const list = handlersOf(modules).reads(async (view, { ref: name, signal }) => {
    // Backups are found by name, which another project or cluster may have had before.
    const volume = view.whole ? findVolume(view, name) : view.volumes.get(name);
    const access = repositoryAccessOf(wholeOf(view), volume?.labels);
    const backups = await modules.repositories.list(access, signal);
    const views = volumeBackupViews(backups, access, { name, uid: volume?.data?.stamp.uid });
    return json(views.filter(({ Origin }) => !view.whole || Origin === 'this volume'));
  });
  return [
    implement('GET /shoal/volumes/{name}/backups', list),
    implement('POST /shoal/managers-backup/restore', (request) => restore(modules, request)),
  ];
}

interface RestoreBody {
  readonly repository?: string;
  readonly password?: string;
  /** Lines as in the secret that `shoal.backup.keys-secret` names. */
  readonly keys?: string;
  readonly backupId?: string;
  readonly dryRun?: boolean;
}

const restoreBody = objectField<RestoreBody, BodyOf<'POST /shoal/managers-backup/restore'>>({
  repository: ['Repository', textField],
  password: ['Password', textField],
  keys: ['Keys', textField],
  backupId: ['BackupID', textField],
  dryRun: ['DryRun', booleanField],
});

/** Reads the whole backup first, so that a failure of the repository leaves the node unchanged. */
async function restore(
  { repositories, lifecycle }: RepositoryApiModules,
  request: ApiRequest,
): Promise<Answer<'POST /shoal/managers-backup/restore'>> {
  const body = decodeBody(restoreBody, await request.json<unknown>());
  const addresses = restoreRequest(request.query);
  const access = accessOf(body);
  const backups = await repositories.list(access, request.signal);
  const { id } = chooseManagersBackup(backups, body.backupId, access.repository);
  const chunks = await repositories.readFile(access, id, request.signal);
  const { header } = await readBackup(Readable.from(chunks));
  const found: RestoredManagersView = { BackupID: id, Header: header };
  if (body.dryRun) return json(found);
  return json({ ...found, NodeID: await lifecycle.restore(addresses, Readable.from(chunks)) });
}

/** Returns the access of a node that is in no cluster. */
function accessOf({ repository = '', password = '', keys = '' }: RestoreBody): RepositoryAccess {
  const parsed = REPOSITORY.parse(repository);
  if (parsed === undefined) throw invalid(`invalid repository: expected ${REPOSITORY.expected}`);
  return {
    repository: parsed.location,
    password: parsePassword({ name: 'the password file', data: Buffer.from(password) }),
    env: parseKeys({ name: 'the keys file', data: Buffer.from(keys) }, parsed.kind),
    ...{ clusterId: '', epoch: 0, hasBackups: false, mayCreate: false },
  };
}
