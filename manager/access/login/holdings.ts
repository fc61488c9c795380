import { refused, ShoalError } from '#proto/base/errors.ts';
import type { Credential, User } from '#proto/types/access/login.ts';
import type { Maker } from '#proto/types/access/maker.ts';
import { projectOf } from '#proto/types/access/owners.ts';
import { includesRights, type Rights } from '#proto/types/access/rights.ts';
import { socketRightsOf } from '#proto/types/access/task-socket.ts';
import { sameValue } from '#proto/types/same-value.ts';
import {
  makerOfCredential,
  makerOfSocket,
  makerOfUser,
  putSocketMaker,
  SOCKET_PREFIX,
  type SocketSpec,
  socketsIn,
  storesMakers,
} from '../../projects/makers.ts';
import type { Change } from '../../store/changes.ts';
import type { StoreView } from '../../store/view.ts';
import { credentialsWhere, originOf, revocationsOf } from './rows.ts';

/* What ends with a person: their logins, and the tokens, invitations and sockets that they have made. Pure. */

/** Begins the name of a person of single sign-on, who has no row. */
export const SSO_PREFIX = 'sso:';

export interface HeldSocket {
  readonly spec: SocketSpec;
  readonly maker: Maker;
  /** Those of its labels. */
  readonly rights: Rights;
}

/** Whether a credential ends with the person of this name. */
export function isHeldBy(view: StoreView, name: string, row: Credential): boolean {
  if (row.user === name || (row.external !== undefined && row.name === name)) return true;
  return (row.kind === 'token' || row.kind === 'invitation') && makerOfCredential(view, row).name === name;
}

/** Returns the sockets of the present and pending specs that a person has made. */
export function socketsOf(view: StoreView, name: string): HeldSocket[] {
  return socketsIn(view).flatMap((spec) => {
    const maker = makerOfSocket(view, spec);
    const project = projectOf(view, 'service', view.services.byName(spec.name) ?? { id: '', spec });
    const rights = socketRightsOf(spec, project);
    return maker.name === name && rights ? { spec, maker, rights } : [];
  });
}

/** Returns the changes that end all that a person holds. The services keep running. */
export function endingsOf(view: StoreView, name: string): Change[] {
  const ended = { name, isRemoved: true };
  const sockets = (storesMakers(view) ? socketsIn(view, true) : []).filter((spec) => {
    const maker = makerOfSocket(view, spec);
    return maker.name === name && !maker.isRemoved;
  });
  return [
    ...revocationsOf(view, (row) => isHeldBy(view, name, row)),
    ...sockets.map((spec) => putSocketMaker(spec, ended)),
  ];
}

/** Returns the changes that give what a person of single sign-on has made the name and groups of their newest login. */
export function renewalsOf(view: StoreView, renewed: Required<Pick<Maker, 'name' | 'external'>>): Change[] {
  const { source, subject } = renewed.external;
  const isOutdated = (maker: Maker | undefined): boolean =>
    maker?.external?.source === source && maker.external.subject === subject && !sameValue(maker, renewed);
  return [
    ...credentialsWhere(view, ({ maker }) => isOutdated(maker)).map((row) => put({ ...row, maker: renewed })),
    ...view.owners
      .byIdPrefix(SOCKET_PREFIX)
      .filter(({ maker }) => isOutdated(maker))
      .map((row): Change => ({ kind: 'putOwner', owner: { ...row, maker: renewed } })),
  ];
}

/** Returns the changes that make a user the maker of a person's tokens and sockets. Throws unless the user has all their roles. */
export function handOverOf(view: StoreView, from: string, to: User): Change[] {
  const tokens = credentialsWhere(view, (row) => row.kind === 'token' && isHeldBy(view, from, row));
  const sockets = socketsOf(view, from);
  const lacking = [
    ...tokens.filter(({ rights }) => rights && !includesRights(to.rights, rights)).map(({ name }) => name),
    ...sockets
      .filter(({ rights }) => !includesRights(to.rights, rights))
      .map(({ spec }) => `the socket of service ${spec.name}`),
  ];
  if (lacking.length > 0)
    throw refused(
      `${to.id} lacks a role of ${lacking.join(', ')}: grant it with "shoal user grant ${to.id}", or choose another user`,
    );
  return [
    ...tokens.flatMap((token) => tokenHandOver(view, token, to)),
    ...sockets.map(({ spec }) => putSocketMaker(spec, makerOfUser(to))),
  ];
}

/** The token of a member has the member's name in its own, as do the logins that were made with it. */
function tokenHandOver(view: StoreView, token: Credential, to: User): Change[] {
  const maker = makerOfUser(to);
  if (token.user === undefined) return [put({ ...token, maker })];
  const name = token.name.replace(`:${token.user}/`, `:${to.id}/`);
  if (
    credentialsWhere(view, (row) => row.kind === 'token' && row.name === name && row.id !== token.id).length >
    0
  )
    throw new ShoalError(
      'CONFLICT',
      `${name} already exists: remove it or ${token.name} with "shoal token rm"`,
    );
  const logins = credentialsWhere(view, ({ origin }) => origin === originOf(token));
  return [{ ...token, maker }, ...logins].map((row) => put({ ...row, name, user: to.id }));
}

/** Returns the old tokens whose makers are known only through another token, with those makers: that token may end first. */
export function withChainedMakers(view: StoreView): Credential[] {
  const isChained = ({ kind, maker, origin }: Credential): boolean =>
    kind === 'token' && maker === undefined && origin.startsWith('token:');
  return (storesMakers(view) ? credentialsWhere(view, isChained) : [])
    .map((row) => ({ ...row, maker: makerOfCredential(view, row) }))
    .filter(({ maker, origin }) => maker.name !== origin);
}

function put(credential: Credential): Change {
  return { kind: 'putCredential', credential };
}
