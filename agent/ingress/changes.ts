import type { IngressPlan, PlannedServer } from './plan/ingress-plan.ts';
import {
  CERTIFICATE_LIST,
  type CertificateFile,
  certificateFilesOf,
  listEntry,
  planPath,
  serverArguments,
} from './plan/plan-files.ts';
import { wildcardExceptions } from './plan/wildcard-exceptions.ts';

/* The differences between two plans, as commands of HAProxy's runtime API. */

export interface Command {
  readonly text: string;
  /** Matches the answers that mean success. */
  readonly success: RegExp;
}

export interface RoutingChange {
  readonly commands: readonly Command[];
  /** Servers, as BACKEND/NAME. */
  readonly added: readonly string[];
  readonly removed: readonly string[];
}

const SILENCE = /^$/;
/** A command must fit HAProxy's buffer of 16 KiB. */
const PEM_LENGTH_MAX = 15_000;

/** Whether a worker that runs `before` cannot be changed to `after` by commands. */
export function needsReload(before: IngressPlan, after: IngressPlan): boolean {
  return (
    before.config !== after.config ||
    !haveSame(before.files, after.files, (a, b) => a === b) ||
    !haveSame(before.backends, after.backends, (a, b) => a.section === b.section) ||
    !haveSame(before.maps, after.maps, () => true) ||
    (before.defaultCertificate === undefined) !== (after.defaultCertificate === undefined) ||
    !haveSame(
      wildcardExceptions(before.certificates),
      wildcardExceptions(after.certificates),
      (a, b) => `${a}` === `${b}`,
    ) ||
    changedCertificates(before, after).some(({ file }) => (file?.pem.length ?? 0) > PEM_LENGTH_MAX)
  );
}

function haveSame<T>(
  a: ReadonlyMap<string, T>,
  b: ReadonlyMap<string, T>,
  isSame: (a: T, b: T) => boolean,
): boolean {
  return (
    a.size === b.size &&
    a.entries().every(([key, value]) => {
      const other = b.get(key);
      return other !== undefined && isSame(value, other);
    })
  );
}

/** Returns the plan `running`, in which each route has the servers that it has in `wanted`. That never needs a reload. */
export function withServersOf(running: IngressPlan, wanted: IngressPlan): IngressPlan {
  const backends = new Map(running.backends);
  for (const [route, name] of Object.entries(running.assignment)) {
    const backend = backends.get(name);
    const servers = wanted.backends.get(wanted.assignment[route] ?? '')?.servers ?? [];
    if (backend !== undefined) backends.set(name, { ...backend, servers });
  }
  return { ...running, backends };
}

/** Servers are added first and removed last, so that every request in between finds one. */
export function routingChange(before: IngressPlan, after: IngressPlan): RoutingChange {
  const [had, has] = [changedServers(before, after), changedServers(after, before)];
  const added = [...has.keys()].filter((id) => !had.has(id));
  const removed = [...had.keys()].filter((id) => !has.has(id));
  const commands = [
    ...[...has].flatMap(([id, server]) => serverCommands(id, had.get(id), server)),
    ...[...after.maps].flatMap(([name, entries]) => entriesToSet(name, before.maps.get(name), entries)),
    ...[...before.maps]
      .reverse()
      .flatMap(([name, entries]) => entriesToDelete(name, entries, after.maps.get(name))),
    ...removed.map((id) => silent(`set server ${id} state maint`)),
  ];
  return { commands, added, removed };
}

/** Returns the servers of `plan`, without the backends whose list is the same object in `other`. */
function changedServers(plan: IngressPlan, other: IngressPlan): Map<string, PlannedServer> {
  const all = new Map<string, PlannedServer>();
  for (const [backend, { servers }] of plan.backends)
    if (servers !== other.backends.get(backend)?.servers)
      for (const server of servers) all.set(`${backend}/${server.name}`, server);
  return all;
}

/** A new server may still exist in maintenance, with another port and weight. */
function serverCommands(id: string, before: PlannedServer | undefined, after: PlannedServer): Command[] {
  const { address, port, weight } = after;
  if (before?.address === address && before.port === port && before.weight === weight) return [];
  const changes = [
    {
      text: `set server ${id} addr ${address} port ${port}`,
      success: /^$|changed|no need to change|nothing changed/,
    },
    silent(`set server ${id} weight ${weight}`),
  ];
  if (before !== undefined) return changes;
  const add = {
    text: `add server ${id} ${serverArguments(after)}`,
    success: /New server registered|Already exists/,
  };
  return [add, ...changes, silent(`enable health ${id}`), silent(`set server ${id} state ready`)];
}

type MapEntries = ReadonlyMap<string, string>;

function entriesToSet(name: string, before: MapEntries | undefined, after: MapEntries): Command[] {
  return [...after]
    .filter(([key, value]) => before?.get(key) !== value)
    .map(([key, value]) =>
      silent(`${before?.has(key) ? 'set' : 'add'} map ${planPath(name)} ${escaped(key)} ${escaped(value)}`),
    );
}

function entriesToDelete(name: string, before: MapEntries, after: MapEntries | undefined): Command[] {
  return [...before.keys()]
    .filter((key) => !after?.has(key))
    .map((key) => silent(`del map ${planPath(name)} ${escaped(key)}`));
}

/** Otherwise a space would end the argument, a semicolon the command, and `<<` would begin a payload. */
function escaped(text: string): string {
  return text.replaceAll(/[\\ \t;<]/g, '\\$&');
}

function silent(text: string): Command {
  return { text, success: SILENCE };
}

export interface CertificateChange {
  readonly path: string;
  /** Absent for the default certificate. */
  readonly host: string | undefined;
  readonly isNew: boolean;
  /** Absent if the certificate is removed. */
  readonly file?: CertificateFile;
}

export function changedCertificates(before: IngressPlan, after: IngressPlan): CertificateChange[] {
  if (before.certificates === after.certificates && before.defaultCertificate === after.defaultCertificate)
    return [];
  const [had, has] = [certificateFilesOf(before), certificateFilesOf(after)];
  const changed = [...has].filter(([path, { pem }]) => had.get(path)?.pem !== pem);
  const removed = [...had].filter(([path]) => !has.has(path));
  return [
    ...changed.map(([path, file]) => ({ path, host: file.host, isNew: !had.has(path), file })),
    ...removed.map(([path, { host }]) => ({ path, host, isNew: false })),
  ];
}

/** Key and chain are one payload and take effect together, so no handshake sees one without the other. */
export function certificateCommands({ path, host, isNew, file }: CertificateChange): Command[] {
  const list = planPath(CERTIFICATE_LIST);
  if (file === undefined)
    return [
      { text: `del ssl crt-list ${list} ${path}`, success: /deleted/ },
      { text: `del ssl cert ${path}`, success: /deleted/ },
    ];
  const replace = [
    { text: withPayload(`set ssl cert ${path}`, file.pem), success: /Transaction (created|updated)/ },
    { text: `commit ssl cert ${path}`, success: /Success/ },
  ];
  if (!isNew) return replace;
  return [
    { text: `new ssl cert ${path}`, success: /New empty certificate|already exists/ },
    ...replace,
    { text: withPayload(`add ssl crt-list ${list}`, listEntry(path, host)), success: /Success/ },
  ];
}

/** An empty line ends a payload, and what follows would be read as commands. */
function withPayload(command: string, payload: string): string {
  const lines = payload.split(/[\r\n\0]/).filter((line) => line.trim() !== '');
  return `${command} <<\n${lines.map((line) => `${line}\n`).join('')}`;
}

export function withCertificateChange(plan: IngressPlan, { host, file }: CertificateChange): IngressPlan {
  if (host === undefined) return { ...plan, ...(file && { defaultCertificate: file.pem }) };
  const certificates = new Map(plan.certificates);
  if (file === undefined) certificates.delete(host);
  else certificates.set(host, file.pem);
  return { ...plan, certificates };
}
