/** The sender of a request. It is determined by the listener, never by the request's path, headers or body. */
export interface Caller {
  readonly name: string;
}

export const ADMINISTRATOR: Caller = { name: 'administrator' };

/** The rights that a route can need, with their text in docs/api.md. */
export const ACTIONS = {
  ping: 'read the version and the description of a node, which every client needs',
  view: 'list and inspect objects; read events, metrics and the live page',
  logs: 'read the output of containers',
  deploy: 'change services, networks, secrets and configs; ask registries about images',
  exec: 'run commands in containers, attach to them, and read or write their files',
  engine: 'change the containers, images and volumes of one node; export images',
  build: 'build images',
  administer: 'change nodes and the swarm; read join tokens, the unlock key and backups',
} as const;

export type Action = keyof typeof ACTIONS;

/** Returns whether a caller may take an action. */
export type AccessCheck = (caller: Caller, action: Action) => boolean;

/** The access check that all daemons use. Other callers, which a manager of a later release may forward, are refused. */
export const administratorOnly: AccessCheck = ({ name }) => name === ADMINISTRATOR.name;
