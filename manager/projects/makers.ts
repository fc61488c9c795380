import { hash } from 'node:crypto';
import { isJsonObject } from '#proto/base/json.ts';
import { memoize } from '#proto/base/memoize.ts';
import { ADMINISTRATOR } from '#proto/http/access.ts';
import { AUTOMATIC } from '#proto/types/access/audit.ts';
import type { Caller } from '#proto/types/access/caller.ts';
import type { Credential, User } from '#proto/types/access/login.ts';
import { MAKERS, type Maker } from '#proto/types/access/maker.ts';
import { socketRightsOf } from '#proto/types/access/task-socket.ts';
import type { TaskId } from '#proto/types/ids.ts';
import type { Revision } from '#proto/types/objects.ts';
import { settingsOf } from '#proto/types/settings/read.ts';
import { type ServiceSpec, type TaskSpec, withPinnedImage } from '#proto/types/specs.ts';
import type { Change } from '../store/changes.ts';
import { managersRun } from '../store/releases.ts';
import type { Store, StoreEvent, StoreView } from '../store/view.ts';
import { specsIn } from './names.ts';

/* Finds the person behind a token, an invitation or a socket. All views have the rows of all projects. */

/** Tokens that were made with tokens, one after the other. */
const CHAIN_MAX = 8;

export function makerOfUser({ id, createdAtMs }: User): Maker {
  return { name: id, userAtMs: createdAtMs };
}

/** Returns the maker of what a caller makes. A token or a socket passes on its own maker. */
export function makerOfCaller(view: StoreView, { name, credential }: Caller): Maker {
  if (credential === '') return { name };
  const row = view.credentials.get(credential);
  if (row === undefined) {
    const task = view.tasks.get(credential as TaskId);
    const revision = task && view.revision(task.serviceId, task.specVersion);
    return revision ? makerOfSocket(view, socketSpecOf(revision)) : { name, isRemoved: true };
  }
  const token = tokenOf(view, row);
  if (token !== undefined) return makerOfCredential(view, token);
  const user = row.user === undefined ? undefined : view.users.get(row.user);
  return user ? makerOfUser(user) : { name, ...(row.external && { external: row.external }) };
}

/** Returns the row of a token, or of the token with which a login was made. */
export function tokenOf(
  { credentials }: StoreView,
  { kind, id, origin }: Pick<Credential, 'kind' | 'id' | 'origin'>,
): Credential | undefined {
  if (kind === 'token') return credentials.get(id);
  return origin.startsWith('token/') ? credentials.get(origin.slice('token/'.length)) : undefined;
}

/** Returns the maker of a token or an invitation. */
export function makerOfCredential(view: StoreView, row: Credential, chain = 0): Maker {
  return row.maker ?? makerNamed(view, row.origin, row.createdAtMs, chain);
}

/** Returns the maker behind the name that a caller had at some time. Releases before 0.7.0 have stored no more than that. */
function makerNamed(view: StoreView, name: string, atMs: number, chain = 0): Maker {
  const user = /^token:(.+)\//.exec(name)?.[1] ?? name;
  if (!user.includes(':'))
    return ['', ADMINISTRATOR.name].includes(user) ? { name } : { name: user, userAtMs: atMs };
  if (!name.startsWith('token:') || chain >= CHAIN_MAX) return { name };
  const token = Iterator.from(view.credentials.all()).find(
    (row) => row.kind === 'token' && row.name === name && row.createdAtMs <= atMs,
  );
  return token ? makerOfCredential(view, token, chain + 1) : { name };
}

/** Whether makers can be stored yet. Until then they are found by name. */
export function storesMakers(view: StoreView): boolean {
  return managersRun(view, MAKERS.release);
}

/*
 * The maker of a socket is the caller who has chosen the code that uses it. So each version of a service's container has a
 * maker: scaling or restarting it changes none, and an automatic rollback returns to the earlier one.
 */

export type SocketSpec = Pick<ServiceSpec, 'name' | 'labels' | 'task'>;

export const SOCKET_PREFIX = 'socket/';

export function socketSpecOf({ serviceName, serviceLabels = {}, task }: Revision): SocketSpec {
  return { name: serviceName, labels: serviceLabels, task };
}

function hasSocket(spec: SocketSpec | undefined): spec is SocketSpec {
  return settingsOf(spec).apiRole !== undefined;
}

/** Secrets are left out, because their rotation changes no code. */
const digestOf = memoize(new WeakMap<TaskSpec, string>(), (task) => {
  const { secrets: _secrets, registryAuth: _auth, ...container } = withPinnedImage(task).container;
  return hash('sha256', JSON.stringify(container, withSortedKeys));
});

function withSortedKeys(_key: string, value: unknown): unknown {
  return isJsonObject(value)
    ? Object.fromEntries(Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1)))
    : value;
}

/** Returns the id of the owner's row that has the maker. */
export function socketKeyOf(spec: SocketSpec): string {
  const code = JSON.stringify([digestOf(spec.task), socketRightsOf(spec, '')]);
  return `${SOCKET_PREFIX}${spec.name}/${hash('sha256', code).slice(0, 32)}`;
}

export function makerOfSocket(view: StoreView, spec: SocketSpec): Maker {
  const key = socketKeyOf(spec);
  const stored = view.owners.get(key)?.maker;
  if (stored !== undefined) return stored;
  const service = view.services.byName(spec.name);
  const [first] = (service ? view.revisionsOf(service.id) : [])
    .filter((row) => (row.author ?? AUTOMATIC) !== AUTOMATIC && socketKeyOf(socketSpecOf(row)) === key)
    .sort((a, b) => a.specVersion - b.specVersion);
  return makerNamed(view, first?.author ?? '', first?.createdAtMs ?? 0);
}

export function putSocketMaker(spec: SocketSpec, maker: Maker): Change {
  return { kind: 'putOwner', owner: { id: socketKeyOf(spec), project: '', maker } };
}

/** Returns one spec for each socket that tasks have or may get: the present and pending ones, and with `withEarlier` all that are kept. */
export function socketsIn(view: StoreView, withEarlier = false): SocketSpec[] {
  const earlier = withEarlier ? [...view.revisions.all()].map(socketSpecOf) : [];
  const specs = [...earlier, ...specsIn(view).map(({ spec }) => spec)].filter(hasSocket);
  return [...new Map(specs.map((spec) => [socketKeyOf(spec), spec])).values()];
}

/** Returns the changes that record the makers of the sockets in a caller's transaction, and forget those of no spec. */
export function socketMakerChanges(
  store: Pick<Store, 'view' | 'draft'>,
  caller: Caller,
  changes: readonly Change[],
): Change[] {
  const before = store.view();
  if (!changes.some(mayWriteSocket) || !storesMakers(before)) return [];
  const draft = store.draft();
  const specs = draft.apply(...changes).flatMap(writtenSpecsOf);
  const puts = specs.filter(hasSocket).flatMap((spec) => {
    const present = before.services.byName(spec.name)?.spec;
    const key = socketKeyOf(spec);
    if (present === undefined || socketKeyOf(present) !== key)
      return putSocketMaker(spec, makerOfCaller(before, caller));
    // The revision that names the maker may be dropped now.
    return before.owners.get(key) ? [] : putSocketMaker(spec, makerOfSocket(before, present));
  });
  if (puts.length === 0) return [];
  const kept = new Set(socketsIn(draft, true).map(socketKeyOf));
  const unused = before.owners.byIdPrefix(SOCKET_PREFIX).filter(({ id }) => !kept.has(id));
  return [...unused.map(({ id }): Change => ({ kind: 'delete', table: 'owner', id })), ...puts];
}

function mayWriteSocket(change: Change): boolean {
  if (change.kind === 'putService') return hasSocket(change.service.spec);
  if (change.kind === 'putDeployment') return change.deployment.spec.services.some(hasSocket);
  return change.kind === 'rollBackService';
}

function writtenSpecsOf({ table, row, previous }: StoreEvent): readonly ServiceSpec[] {
  if (table === 'deployment') return row && !previous ? row.spec.services : [];
  return table === 'service' && row && !row.pendingDelete ? [row.spec] : [];
}
