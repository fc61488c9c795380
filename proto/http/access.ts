import { ShoalError } from '../base/errors.ts';
import { type Caller, TASK_CALLER_PREFIX } from '../types/access/caller.ts';
import { ALL_PROJECTS, hasRole, type Role } from '../types/access/rights.ts';

/** The caller on the daemon's own listeners, and of what the daemon does by itself. */
export const ADMINISTRATOR: Caller = {
  name: 'administrator',
  credential: '',
  address: '',
  rights: { isAdministrator: true, grants: [] },
};

/** Returns the caller of a request to the HTTPS port that has no valid credential. */
export function anonymousAt(address: string): Caller {
  return { name: 'anonymous', credential: '', address, rights: { isAdministrator: false, grants: [] } };
}

export function isAnonymous({ name, credential }: Caller): boolean {
  return name === 'anonymous' && credential === '';
}

/** Returns the one refusal of all bad credentials, which does not tell what is wrong with them. */
export function unauthenticated(): ShoalError {
  return new ShoalError(
    'UNAUTHENTICATED',
    'the credential is missing, wrong, expired or revoked: log in with "shoal login HOST", or with "shoal login ssh://USER@HOST" if you have SSH to a server, or ask an administrator for a new one',
  );
}

interface ActionRule {
  /** The lowest role that has the right. `anyone` needs no credential, `any user` no role. */
  readonly role: Role | 'administrator' | 'anyone' | 'any user';
  readonly changesNothing?: true;
  /** For docs/reference/api.md. */
  readonly text: string;
}

/** The rights that a route can need. */
export const ACTIONS = {
  login: { role: 'anyone', text: 'exchange a password or another proof for a credential' },
  account: { role: 'any user', text: 'see and change one’s own credentials' },
  ping: {
    role: 'viewer',
    changesNothing: true,
    text: 'read the version and the description of a node, which every client needs',
  },
  view: { role: 'viewer', changesNothing: true, text: 'list and inspect objects; read events and metrics' },
  logs: { role: 'log-viewer', changesNothing: true, text: 'read the output of containers' },
  processes: { role: 'deployer', changesNothing: true, text: 'list the processes of containers' },
  deploy: {
    role: 'deployer',
    text: 'change services, networks, secrets and configs; ask registries about images',
  },
  build: { role: 'deployer', text: 'build images' },
  exec: {
    role: 'operator',
    text: 'run commands in containers, attach to them, and read or write their files',
  },
  audit: { role: 'operator', changesNothing: true, text: 'read audit records' },
  engine: {
    role: 'administrator',
    text: 'change the containers, images and volumes of one node; list and export images',
  },
  administer: {
    role: 'administrator',
    text: 'change nodes and the swarm; read join tokens, the unlock key and backups',
  },
} as const satisfies Record<string, ActionRule>;

export type Action = keyof typeof ACTIONS;

/** Returns whether a caller may take an action. */
export type AccessCheck = (caller: Caller, action: Action) => boolean;

/** Whether a caller may take an action in a project. Without `project`: in at least one. */
export function mayTake(caller: Caller, action: Action, project?: string): boolean {
  const { rights } = caller;
  const { role, changesNothing }: ActionRule = ACTIONS[action];
  if (rights.isReadOnly && !changesNothing) return false;
  if (role === 'anyone') return true;
  if (role === 'any user') return !isAnonymous(caller);
  return role === 'administrator' ? rights.isAdministrator : hasRole(rights, role, project);
}

/** Whether a caller may read the commands and environment variables of a project. */
export function seesCommands({ rights }: Caller, project: string): boolean {
  return hasRole(rights, 'deployer', project);
}

/** Returns the refusal of `what`, which needs an action that the caller may not take. It says how to get that right. */
export function lackOfRight(caller: Caller, action: Action, what: string, project?: string): ShoalError {
  const where = project === undefined ? '' : ` in project ${project}`;
  const remedy = remedyOfLoss(caller, action, project) ?? remedyOf(caller, action, project);
  return new ShoalError(
    'FORBIDDEN',
    `${what} needs the right "${action}", which ${caller.name} lacks${where}. ${remedy}`,
  );
}

/** Returns undefined unless the caller has lost this right with its maker. */
function remedyOfLoss(caller: Caller, action: Action, project?: string): string | undefined {
  if (caller.loss === undefined) return undefined;
  const { maker, granted } = caller.loss;
  if (!mayTake({ ...caller, rights: granted }, action, project)) return undefined;
  return `Its maker ${maker} no longer has that right. An administrator can run "shoal user hand-over ${maker} USER"`;
}

function remedyOf(caller: Caller, action: Action, project = likelyProjectOf(caller)): string {
  const { name, rights } = caller;
  const { role, changesNothing }: ActionRule = ACTIONS[action];
  if (role === 'administrator') return 'Only an administrator can do this';
  if (role === 'anyone' || role === 'any user') return 'Only users can do this';
  if (rights.isReadOnly && !changesNothing) return 'Its rights are read-only';
  if (name.startsWith(TASK_CALLER_PREFIX))
    return `A user with the role ${role} can give the service the label shoal.api=${role}`;
  const [kind = ''] = /^\w+:/.exec(name) ?? [];
  return `An administrator can grant it${GRANTED_BY[kind] ?? `: shoal user grant ${name}`} --role ${role} --project ${project}`;
}

/** How callers that are not users get a role, by the start of their names. */
const GRANTED_BY: Readonly<Record<string, string>> = {
  'token:': ' with a new token: shoal token create NAME',
  'ci:': ' with a new rule: shoal trust add NAME …',
  'sso:': ' to a group: shoal sso grant GROUP',
};

/** A route's right is checked before its object is looked up, so only the caller tells which project is meant. */
function likelyProjectOf({ project, rights }: Caller): string {
  const [only, other] = rights.grants.map((grant) => grant.project);
  return project ?? (only !== undefined && only !== ALL_PROJECTS && other === undefined ? only : 'PROJECT');
}
