import { Readable } from 'node:stream';
import type { RestoredManagersView } from '#proto/api/managers.ts';
import type { BodyOf } from '#proto/api/routes.ts';
import { type Answer, implement } from '#proto/api/routes.ts';
import { booleanField, decodeBody, objectField, textField } from '#proto/api/specs/fields.ts';
import type { Route } from '#proto/http/router.ts';
import { type ApiRequest, emptyReply, json } from '#proto/http/types.ts';
import { nodeIdAt } from '#proto/rpc/node-at.ts';
import type { RepositoryAccess } from '#proto/types/volumes/assigned.ts';
import { chooseManagersBackup } from '#proto/types/volumes/backups.ts';
import { repositoryAccessOf } from '#proto/types/volumes/repository.ts';
import { readBackup } from '../../api/backup.ts';
import { managersBackupView, repositoryViews, volumeBackupViews } from '../../api/convert/backup-replies.ts';
import { restoreRequest } from '../../api/convert/swarm-requests.ts';
import { type Handlers, handlersOf } from '../../api/handlers.ts';
import type { OperatorLifecycle } from '../../api/lifecycle.ts';
import type { ClusterApiModules } from '../../api/manager.ts';
import { findVolume } from '../../orchestrator/volumes/operations/requests.ts';
import { StoreMachine } from '../../store/machine.ts';
import { type StoreView, wholeOf } from '../../store/view.ts';
import { lineViews, restoredClusterRoutes, sourceOf } from './lines.ts';
import { findBackups, volumesAccessOf } from './parts.ts';
import type { Repositories } from './repositories.ts';
import { surveyBackup } from './survey.ts';
import { type GivenRepository, givenAccess, tryRepository } from './trial.ts';

export interface RepositoryApiModules extends Pick<ClusterApiModules, 'manager' | 'clock'> {
  readonly repositories: Pick<Repositories, 'prepare' | 'list' | 'readFile'>;
  /** Puts the images of a backup on this node, and returns their names. */
  readonly restoreImages: (
    access: RepositoryAccess,
    id: string,
    signal: AbortSignal,
  ) => Promise<readonly string[]>;
  readonly lifecycle: Pick<OperatorLifecycle, 'restore'>;
}

/** Returns the routes that start and show the managers' backup, and the checks of repositories. */
export function managersBackupRoutes({ reads, writes }: Handlers): Route[] {
  return [
    ...restoredClusterRoutes({ reads, writes }),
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
    implement(
      'GET /shoal/repositories',
      reads((view) => json(repositoryViews(view))),
    ),
    implement(
      'POST /shoal/repositories/verify',
      writes(async ({ control }) => {
        await control.cluster.requestChecks();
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
    const part = await volumesAccessOf(wholeOf(view), access, modules, signal);
    const backups = await modules.repositories.list(part, signal);
    const last = volume?.lastBackup;
    const sized = backups.map((each) =>
      each.id === last?.id ? { sizeBytes: last.sizeBytes, ...each } : each,
    );
    const views = volumeBackupViews(sized, access, { name, uid: volume?.data?.stamp.uid });
    return json(views.filter(({ Origin }) => !view.whole || Origin === 'this volume'));
  });
  const tryOut = handlersOf(modules).reads(async (view, request, { dialer }) => {
    const given = decodeBody(restoreBody, await request.json<unknown>());
    return json(await tryRepository(view, given, { ...modules, dialer }, request.signal));
  });
  return [
    implement('GET /shoal/volumes/{name}/backups', list),
    implement('POST /shoal/repositories/try', tryOut),
    implement('POST /shoal/managers-backup/lines', async (request) => {
      const access = givenAccess(decodeBody(restoreBody, await request.json<unknown>()));
      return json(lineViews((await findBackups(access, modules, request.signal)).backups));
    }),
    implement('POST /shoal/managers-backup/restore', (request) => restore(modules, request)),
  ];
}

interface RestoreBody extends GivenRepository {
  readonly backupId?: string;
  readonly dryRun?: boolean;
  readonly survey?: boolean;
}

const restoreBody = objectField<RestoreBody, BodyOf<'POST /shoal/managers-backup/restore'>>({
  repository: ['Repository', textField],
  password: ['Password', textField],
  keys: ['Keys', textField],
  backupId: ['BackupID', textField],
  dryRun: ['DryRun', booleanField],
  survey: ['Survey', booleanField],
});

/** Reads the whole backup first, so that a failure of the repository leaves the node unchanged. */
async function restore(
  { repositories, restoreImages, lifecycle }: RepositoryApiModules,
  request: ApiRequest,
): Promise<Answer<'POST /shoal/managers-backup/restore'>> {
  const body = decodeBody(restoreBody, await request.json<unknown>());
  const addresses = restoreRequest(request.query);
  const given = givenAccess(body);
  const { backups, accessOf } = await findBackups(given, { repositories }, request.signal);
  const chosen = chooseManagersBackup(backups, body.backupId, given.repository);
  const access = accessOf(chosen);
  const { id, imagesId } = chosen;
  const source = { ...addresses.source, ...sourceOf(chosen, backups, body.backupId !== undefined) };
  const chunks = await repositories.readFile(access, id, request.signal);
  const { header, chunks: state } = await readBackup(Readable.from(chunks));
  const Survey = body.survey && (await surveyBackup(await viewOf(state, header.Index), backups, nodeIdAt));
  const found: RestoredManagersView = { BackupID: id, Header: header, ...(Survey && { Survey }) };
  if (body.dryRun) return json(found);
  const Images = imagesId === undefined ? [] : await restoreImages(access, imagesId, request.signal);
  return json({
    ...found,
    Images,
    NodeID: await lifecycle.restore({ ...addresses, source }, Readable.from(chunks)),
  });
}

async function viewOf(snapshot: AsyncIterable<Uint8Array>, index: number): Promise<StoreView> {
  const machine = new StoreMachine();
  await machine.restore(snapshot, index);
  return machine.view();
}
