import type { CodeKind } from '#proto/api/access.ts';
import { codeDigest, fingerprintOf, newCode } from '#proto/api/login-codes.ts';
import type { Clock } from '#proto/base/clock.ts';
import { DAY_MS } from '#proto/base/duration.ts';
import { refused, ShoalError } from '#proto/base/errors.ts';
import type { Mutex } from '#proto/base/mutex.ts';
import type { Random } from '#proto/base/random.ts';
import type { Caller } from '#proto/types/access/caller.ts';
import { ACCESS_PORT_ID, type AccessPort, type Credential } from '#proto/types/access/login.ts';
import { newId } from '#proto/types/ids.ts';
import { sameValue } from '#proto/types/same-value.ts';
import { makerOfCaller, storesMakers } from '../../projects/makers.ts';
import type { Change } from '../../store/changes.ts';
import type { Store, StoreView } from '../../store/view.ts';
import type { NewCredential } from './callers.ts';

/* The changes of the table `credential`. */

export interface LoginModules {
  readonly store: Pick<Store, 'view' | 'update'>;
  readonly clock: Pick<Clock, 'wallMs' | 'monotonicMs'>;
  readonly random: Random;
  /** Held from a check to its write. Only the leader writes. */
  readonly mutex: Mutex;
}

/** A token, invitation or link, as it is shown once. */
export interface Minted {
  readonly code: string;
  readonly credential: NewCredential;
}

const CREDENTIALS_MAX = 20_000;
/** A matrix of GitHub Actions has up to 256 jobs. */
const LOGINS_PER_HOLDER_MAX = 256;

/** The `origin` of a login that is renewed on a manager's own listeners. */
export const SSH_ORIGIN = 'ssh';
const RENEWABLE_MS = 365 * DAY_MS;

/** Whether a credential is valid or can be renewed. Only its row tells an expired login from a revoked one. */
export function isKept({ origin, expiresAtMs }: Credential, nowMs: number): boolean {
  return expiresAtMs + (origin === SSH_ORIGIN ? RENEWABLE_MS : 0) > nowMs;
}

export function requirePort(view: StoreView): AccessPort {
  const port = view.accessPorts.get(ACCESS_PORT_ID);
  if (port?.isEnabled) return port;
  throw refused('the HTTPS port for users is off: an administrator turns it on with "shoal access enable"');
}

export function mint(
  fields: Omit<NewCredential, 'id' | 'secret'> & { readonly kind: CodeKind },
  { root }: Pick<AccessPort, 'root'>,
  random: Random,
): Minted {
  const id = newId(random);
  const code = newCode({ kind: fields.kind, id, fingerprint: fingerprintOf(root) }, random);
  return { code, credential: { ...fields, id, secret: codeDigest(code) } };
}

/** Returns the fields that say who makes a token or an invitation. */
export function madeBy(view: StoreView, caller: Caller): Pick<Credential, 'origin' | 'maker'> {
  const maker = makerOfCaller(view, caller);
  const isStored = storesMakers(view) && !sameValue(maker, { name: caller.name });
  return { origin: caller.name, ...(isStored && { maker }) };
}

/** Returns the changes that store a credential. A holder with too many logins of one kind loses the oldest. */
export function additionOf(view: StoreView, credential: NewCredential): Change[] {
  const holder = holderOf(credential);
  const others = credentialsWhere(view, (row) => row.kind === credential.kind && holderOf(row) === holder);
  const replaced = isLogin(credential)
    ? others.sort((a, b) => b.version - a.version).slice(LOGINS_PER_HOLDER_MAX - 1)
    : [];
  if (view.credentials.size - replaced.length >= CREDENTIALS_MAX)
    throw new ShoalError(
      'RESOURCE_EXHAUSTED',
      `the cluster has ${CREDENTIALS_MAX} credentials, which is the limit: an administrator removes some with "shoal credential rm"`,
    );
  return [...replaced.map(removalOf), { kind: 'putCredential', credential }];
}

/** Whether a credential was given in exchange for a proof. */
export function isLogin({ kind }: Pick<Credential, 'kind'>): boolean {
  return kind === 'certificate' || kind === 'session' || kind === 'link';
}

function holderOf({ user, name }: NewCredential): string {
  return user ?? name;
}

export function credentialsWhere(view: StoreView, holds: (row: Credential) => boolean): Credential[] {
  return [...view.credentials.all()].filter(holds);
}

/** Returns the changes that revoke credentials, with the logins that were made with them. */
export function revocationsOf(view: StoreView, holds: (row: Credential) => boolean): Change[] {
  const origins = new Set(credentialsWhere(view, holds).map(originOf));
  return credentialsWhere(view, (row) => holds(row) || origins.has(row.origin)).map(removalOf);
}

/** Returns the `origin` of the logins that are made with a credential. */
export function originOf({ kind, id }: Credential): string {
  return `${kind}/${id}`;
}

export function removalOf({ id }: Credential): Change {
  return { kind: 'delete', table: 'credential', id };
}
