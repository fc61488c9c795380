import { invalid } from '../../base/errors.ts';
import { isCdiName } from '../cdi-names.ts';
import { REPOSITORY } from '../settings/backup-types.ts';
import { parseNodePort } from '../settings/reach-table.ts';

/*
 * What an administrator can allow a project beyond the allowed fields. Each exception has one normal form, so a spec is
 * covered if the project's list contains exactly the text that the spec needs. There are no patterns and no prefixes.
 */

interface ExceptionKind {
  /** Absent for an exception without a value. */
  readonly value?: {
    readonly form: string;
    /** Returns the normal form of a value; undefined if it is invalid. */
    readonly normal: (text: string) => string | undefined;
  };
  /** What the project may do with it. */
  readonly allows: string;
  /** What the administrator gives away. */
  readonly risk: string;
}

const VALUE_CHARS_MAX = 1_024;
export const READ_ONLY = ':ro';

const NAME = { form: 'NAME', normal: (text: string) => /^[a-z0-9][\w.:/-]*$/i.exec(text)?.[0] };

export const EXCEPTIONS = {
  managers: {
    allows: 'run tasks and builds on managers',
    risk: 'an escape from a container takes the cluster',
  },
  bind: {
    value: { form: `PATH[${READ_ONLY}]`, normal: normalBind },
    allows: 'mount exactly this path of the nodes',
    risk: 'root, if the path has a socket of a daemon, or files that root reads or runs',
  },
  capability: {
    value: { form: 'NAME', normal: (text) => /^[A-Z_]+$/.exec(capabilityName(text))?.[0] },
    allows: 'add this capability',
    risk: 'root with SYS_ADMIN, SYS_MODULE, SYS_RAWIO, DAC_READ_SEARCH and several others',
  },
  device: {
    value: { form: 'PATH', normal: (text) => (isCdiName(text) ? text : normalPath(text)) },
    allows: 'use this device, or this CDI name',
    risk: 'root, if it is a disk',
  },
  resource: {
    value: NAME,
    allows: 'reserve generic resources of this kind, such as `gpu`',
    risk: 'the devices behind them',
  },
  sysctl: { value: NAME, allows: 'set this kernel parameter', risk: "some use the node's memory" },
  ulimit: { value: NAME, allows: 'set this process limit', risk: '`rtprio` and `nice` starve other tasks' },
  network: {
    value: NAME,
    allows:
      'attach services to this network of another project, or to `host` or `bridge`, and reach the containers there',
    risk: "its tasks reach each other; `host` has the node's ports and traffic",
  },
  metadata: {
    allows: "set `shoal.reach.metadata`, with which tasks reach the cloud's metadata service",
    risk: "the node's credentials for the cloud, and its user data, which may have a join token",
  },
  'node-port': {
    value: { form: 'PORT[/udp]', normal: parseNodePort },
    allows:
      'reach this port of the nodes, or `all`, from build steps, and name it in `shoal.reach.node-ports`',
    risk: "any branch's code reaches what listens there",
  },
  'network-driver': {
    value: NAME,
    allows: 'create networks with the driver `bridge` or `macvlan`, with any options',
    risk: "addresses and routes in the nodes' own networks",
  },
  'volume-driver': {
    value: NAME,
    allows: 'use volumes of this plugin with any options, or of `local` with options, as for NFS',
    risk: 'root with `local`, whose options can mount any path',
  },
  'log-driver': {
    value: NAME,
    allows: 'log to `journald` or `syslog`',
    risk: "lines under any name in the node's log",
  },
  'log-address': {
    value: { form: 'URL', normal: (text) => /^[a-z+]+:\/\/\S+$/.exec(text)?.[0] },
    allows: 'set this `syslog-address`',
    risk: 'daemons send any text there',
  },
  'backup-repository': {
    value: { form: 'REPOSITORY', normal: (text) => REPOSITORY.parse(text)?.location },
    allows: 'back up volumes to this repository, with secrets of its own',
    risk: "daemons write there, by default with the swarm's password and keys",
  },
  privileged: {
    allows: "run privileged containers, share the node's namespaces, and change security options",
    risk: 'root',
  },
} as const satisfies Record<string, ExceptionKind>;

export type ExceptionName = keyof typeof EXCEPTIONS;

/** Returns the normal form of an exception such as `bind=/srv/data:ro`. Throws INVALID_ARGUMENT. */
export function parseException(text: string): string {
  const [name = '', ...rest] = text.split('=');
  const refuse = (expected: string): Error =>
    invalid(`invalid exception ${JSON.stringify(text.slice(0, 200))}: expected ${expected}`);
  if (!isExceptionName(name)) throw refuse(`one of ${EXCEPTION_NAMES.map(formOf).join(', ')}`);
  const normal = exceptionOf(name, rest.length === 0 ? undefined : rest.join('='));
  if (normal !== undefined) return normal;
  throw refuse(formOf(name) + (formOf(name).includes('PATH') ? ', with an absolute path without ".."' : ''));
}

export const EXCEPTION_NAMES = Object.keys(EXCEPTIONS).filter(isExceptionName);

function isExceptionName(name: string): name is ExceptionName {
  return Object.hasOwn(EXCEPTIONS, name);
}

/** Returns the normal form of the exception for a value; undefined if no exception can name that value. */
export function exceptionOf(name: ExceptionName, text?: string): string | undefined {
  const { value }: ExceptionKind = EXCEPTIONS[name];
  if (value === undefined) return text === undefined ? name : undefined;
  // A template has another value in each task.
  if (text === undefined || text.length > VALUE_CHARS_MAX || /\p{Cc}|\{\{/u.test(text)) return undefined;
  const normal = value.normal(text);
  return normal && `${name}=${normal}`;
}

/** Returns how an exception is written, such as `device=PATH`. */
export function formOf(name: ExceptionName): string {
  const { value }: ExceptionKind = EXCEPTIONS[name];
  return value === undefined ? name : `${name}=${value.form}`;
}

/** Returns the values of all exceptions of one kind. */
export function valuesOf(exceptions: readonly string[], name: ExceptionName): string[] {
  return exceptions.filter((each) => each.startsWith(`${name}=`)).map((each) => each.slice(name.length + 1));
}

export function capabilityName(name: string): string {
  return name.toUpperCase().replace(/^CAP_/, '');
}

function normalBind(text: string): string | undefined {
  const suffix = text.endsWith(READ_ONLY) ? READ_ONLY : '';
  const path = normalPath(text.slice(0, text.length - suffix.length));
  return path && path + suffix;
}

/** Refuses `..`, whose meaning depends on symbolic links, and `:`, which starts an option. */
export function normalPath(text: string): string | undefined {
  const parts = text.split('/').filter((part) => part !== '' && part !== '.');
  return text.startsWith('/') && !text.includes(':') && !parts.includes('..')
    ? `/${parts.join('/')}`
    : undefined;
}
