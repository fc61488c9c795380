import { Readable } from 'node:stream';
import { invalid } from '#proto/base/errors.ts';
import { type Route, route } from '#proto/http/router.ts';
import { type ApiRequest, emptyReply, json, type Reply } from '#proto/http/types.ts';
import { REPOSITORY } from '#proto/types/settings/backup-types.ts';
import type { RepositoryAccess } from '#proto/types/volumes/assigned.ts';
import { chooseManagersBackup } from '#proto/types/volumes/backups.ts';
import { parseKeys, parsePassword, repositoryAccessOf } from '#proto/types/volumes/repository.ts';
import type { Repositories } from '../../backups/repositories.ts';
import { findVolume } from '../../orchestrator/volumes/operations/requests.ts';
import { wholeOf } from '../../store/view.ts';
import { readBackup } from '../backup.ts';
import { booleanField, decodeBody, objectField, textField } from '../convert/fields.ts';
import { restoreRequest } from '../convert/swarm-requests.ts';
import { type Handlers, handlersOf } from '../handlers.ts';
import type { OperatorLifecycle } from '../lifecycle.ts';
import type { ClusterApiModules } from '../manager.ts';
import { managersBackupView, type RestoredView, volumeBackupViews } from './backup-replies.ts';

export interface RepositoryApiModules extends Pick<ClusterApiModules, 'manager' | 'clock'> {
  readonly repositories: Pick<Repositories, 'list' | 'readFile'>;
  readonly lifecycle: Pick<OperatorLifecycle, 'restore'>;
}

/** Returns the routes that start and show the managers' backup. */
export function managersBackupRoutes({ reads, writes }: Handlers): Route[] {
  return [
    route(
      'GET /shoal/managers-backup',
      'view',
      reads(({ cluster }) => json(managersBackupView(cluster) ?? null)),
      "Returns the state of the managers' backups in the swarm's repository; `null` without a repository.",
    ),
    route(
      'POST /shoal/managers-backup',
      'administer',
      writes(async ({ control }) => {
        await control.cluster.startBackup();
        return emptyReply();
      }),
      "Starts a backup of the managers to the swarm's repository; 409 while one runs.",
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
    route(
      'GET /shoal/volumes/{name}/backups',
      'view',
      list,
      "Lists the backups of a volume in its repository, the oldest first; for a removed volume, in the swarm's.",
    ),
    route(
      'POST /shoal/managers-backup/restore',
      'administer',
      (request) => restore(modules, request),
      'Restores the managers from a repository; the body has `Repository`, `Password`, `Keys`, `BackupID` and `DryRun`, the query is that of `/shoal/restore`.',
    ),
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

const restoreBody = objectField<RestoreBody>({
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
): Promise<Reply> {
  const body = decodeBody(restoreBody, await request.json<unknown>());
  const addresses = restoreRequest(request.query);
  const access = accessOf(body);
  const backups = await repositories.list(access, request.signal);
  const { id } = chooseManagersBackup(backups, body.backupId, access.repository);
  const chunks = await repositories.readFile(access, id, request.signal);
  const { header } = await readBackup(Readable.from(chunks));
  const found: RestoredView = { BackupID: id, Header: header };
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
