import type { RestoreReplay, RestoreSource, RestoreWish } from '#proto/api/restores.ts';
import type { BodyOf } from '#proto/api/routes.ts';
import { implement } from '#proto/api/routes.ts';
import {
  booleanField,
  decodeBody,
  givenCountField,
  givenTextField,
  listField,
  objectField,
  withDefault,
} from '#proto/api/specs/fields.ts';
import type { Clock } from '#proto/base/clock.ts';
import { invalid, ShoalError } from '#proto/base/errors.ts';
import type { Route } from '#proto/http/router.ts';
import type { ApiRequest } from '#proto/http/types.ts';
import { boolQuery, json } from '#proto/http/types.ts';
import type { Handlers } from '../../api/handlers.ts';
import { acceptedBy } from '../../control/acceptance.ts';
import { groupOf } from '../../orchestrator/volumes/operations/group.ts';
import type { Started } from '../../orchestrator/volumes/operations/requests.ts';
import type { RestoreItem } from '../../orchestrator/volumes/operations/restores.ts';
import { RESTORED_VOLUMES_MAX } from '../../orchestrator/volumes/operations/restores.ts';
import type { StoreView } from '../../store/view.ts';
import { requireNoPlainWriters, surveyedWriters } from '../plain-writers.ts';
import type { VolumeManager } from '../routes.ts';
import { startedView, textQuery } from '../routes.ts';
import { archiveLogs } from './archiving.ts';
import { planFromAside } from './asides.ts';
import type { CatalogModules } from './catalog.ts';
import { readCatalog } from './catalog.ts';
import { stackBackups } from './choice.ts';
import { checkTime, lostNamesOf } from './logs.ts';
import { refuseLoneMembers } from './members.ts';
import { itemOf, planRestore, planUndo } from './plan.ts';

/** `repositories` is absent where requests are only tried on a copy of the store. */
type Modules = Partial<CatalogModules> & { readonly clock: Clock };

export function restoreRoutes(handlers: Handlers<VolumeManager>, modules: Modules): Route[] {
  const { reads, writes } = handlers;
  const list = reads(async (view, { ref: Stack, signal }) => {
    const catalog = await readCatalog(view, { Stack }, required(modules), signal);
    return json(stackBackups(view, Stack, catalog));
  });
  const plan = reads(async (view, request, { dialer }) => {
    const wish = checkedWish(decodeBody(wishBody, await request.json<unknown>()));
    if (wish.FromAside) return json(planFromAside(view, wish));
    if (wish.Undo) return json(planUndo(view, wish));
    const readers = required(modules);
    const lost = lostNamesOf(view, wish, modules.clock.wallMs());
    const wanted = lost.length > 0 ? { ...wish, WholeLog: true } : wish;
    const failures = await archiveLogs(view, wanted, dialer, request.signal);
    const catalog = await readCatalog(view, wish, readers, request.signal);
    try {
      const planned = planRestore(view, wish, catalog, lost);
      return json({ ...planned, Warnings: [...failures, ...planned.Warnings] });
    } catch (error) {
      if (failures.length === 0 || !(error instanceof ShoalError)) throw error;
      throw new ShoalError(error.code, [error.message, ...failures].join('\n'));
    }
  });
  const begin = writes(async (manager, request) => {
    const { Volumes, Node } = decodeBody(restoreBody, await request.json<unknown>());
    const started = await restore(Volumes.map(checkedItemOf), { node: Node, request }, manager, modules);
    return json(startedView(manager.store.view(), started, ''));
  });
  return [
    implement('GET /shoal/stacks/{name}/backups', list),
    implement('POST /shoal/restores/plan', plan),
    implement('POST /shoal/restores', begin),
    volumeRestoreRoute(handlers, modules),
  ];
}

function volumeRestoreRoute({ writes }: Handlers<VolumeManager>, modules: Modules): Route {
  const begin = writes(async (manager, request) => {
    const node = textQuery(request, 'node');
    const items = await itemsOf(manager.store.view(), request, modules);
    const started = await restore(items, { node, request }, manager, modules);
    return json(startedView(manager.store.view(), started, request.ref));
  });
  return implement('POST /shoal/volumes/{name}/restore', begin);
}

async function restore(
  items: readonly RestoreItem[],
  { node, request: { query, signal } }: { readonly node: string | undefined; readonly request: ApiRequest },
  { control, store, dialer }: VolumeManager,
  { clock }: Modules,
): Promise<Started> {
  const replaced = items.flatMap(({ volume, as }) => (as === undefined ? volume : []));
  const fromBackups = items.flatMap(({ volume, as, asidePath }) =>
    (as ?? asidePath) === undefined ? volume : [],
  );
  refuseLoneMembers(store.view(), fromBackups, acceptedBy(query));
  await requireNoPlainWriters(store.view(), replaced, surveyedWriters(signal, { dialer, clock }));
  return await control.volumes.restore(items, { node });
}

/** Reads the repository only if other volumes may have been saved with this one. */
async function itemsOf(
  view: StoreView,
  request: ApiRequest,
  { repositories }: Modules,
): Promise<RestoreItem[]> {
  const { ref: Name, query, signal } = request;
  const BackupID = textQuery(request, 'backup');
  const As = textQuery(request, 'as');
  const item = checkedItemOf({ Name, ...(BackupID && { BackupID }), ...(As && { As }) });
  const row = view.volumes.get(Name);
  if (As || boolQuery(query, 'alone') || !repositories || !row || groupOf(view, row).length === 1)
    return [item];
  const wish = { Volumes: [Name], ...(BackupID && { BackupID }) };
  return planRestore(view, wish, await readCatalog(view, wish, { repositories }, signal)).Volumes.map(itemOf);
}

function required({ repositories }: Modules): CatalogModules {
  if (repositories === undefined)
    throw new ShoalError('NOT_IMPLEMENTED', 'this manager cannot read repositories');
  return { repositories };
}

const wishBody = objectField<RestoreWish, RestoreWish>({
  Stack: ['Stack', givenTextField],
  Volumes: ['Volumes', listField(givenTextField)],
  At: ['At', givenTextField],
  WholeLog: ['WholeLog', booleanField],
  BackupID: ['BackupID', givenTextField],
  Alone: ['Alone', booleanField],
  Undo: ['Undo', booleanField],
  FromAside: ['FromAside', booleanField],
  LossID: ['LossID', givenCountField],
});

const replay = objectField<RestoreReplay, RestoreReplay>({
  Database: ['Database', withDefault(givenTextField, '')],
  Until: ['Until', givenTextField],
});

const source = objectField<RestoreSource, RestoreSource>({
  Name: ['Name', withDefault(givenTextField, '')],
  BackupID: ['BackupID', givenTextField],
  AsidePath: ['AsidePath', givenTextField],
  LossID: ['LossID', givenCountField],
  As: ['As', givenTextField],
  Replay: ['Replay', replay],
});

const restoreBody = objectField<BodyOf<'POST /shoal/restores'>>({
  Volumes: ['Volumes', withDefault(listField(source), [])],
  Node: ['Node', givenTextField],
});

function checkedWish(wish: RestoreWish): RestoreWish {
  const { Stack, Volumes = [], At, WholeLog, BackupID, Alone, Undo, FromAside, LossID } = wish;
  if ((Stack === undefined) === (Volumes.length === 0) || Stack === '')
    throw invalid('expected either Stack or Volumes');
  if (Volumes.length > RESTORED_VOLUMES_MAX)
    throw invalid(`expected at most ${RESTORED_VOLUMES_MAX} volumes, found ${Volumes.length}`);
  if ([At, WholeLog, BackupID, Undo, FromAside].filter((given) => given !== undefined).length > 1)
    throw invalid('expected at most one of At, WholeLog, BackupID, Undo and FromAside');
  if (FromAside && Volumes.length !== 1) throw invalid('FromAside needs exactly one volume');
  if (LossID !== undefined && !FromAside) throw invalid('LossID needs FromAside');
  if (Stack !== undefined && (BackupID !== undefined || Alone))
    throw invalid('BackupID and Alone need Volumes');
  checkTime(At);
  if (BackupID === '') throw invalid('the id of the backup is empty: give it a value, or leave it out');
  return wish;
}

/** restic accepts any start of a snapshot's id. */
const BACKUP_ID = /^[0-9a-f]{4,64}$/;

function checkedItemOf(given: RestoreSource): RestoreItem {
  const { Name, BackupID, AsidePath, LossID, Replay } = given;
  checkTime(Replay?.Until);
  if (LossID !== undefined && AsidePath === undefined)
    throw invalid(`volume ${Name}: LossID needs AsidePath`);
  if (BackupID !== undefined && AsidePath !== undefined)
    throw invalid(`volume ${Name}: expected BackupID or AsidePath, found both`);
  if (BackupID === undefined || BACKUP_ID.test(BackupID)) return itemOf(given);
  throw invalid(
    `invalid backup ${JSON.stringify(BackupID)}: expected an id that "shoal volume backups ${Name}" lists`,
  );
}
