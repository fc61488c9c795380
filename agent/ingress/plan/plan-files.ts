import type { IngressPlan, PlannedBackend, PlannedServer } from './ingress-plan.ts';
import { wildcardExceptions } from './wildcard-exceptions.ts';

/* Paths are relative to HAProxy's working directory, so that it needs no access to the folders above. */

/** Contains the files of `filesOf`. */
export const PLAN_FOLDER = 'current';
/** Contains the files of `certificateFilesOf`. */
export const CERTIFICATE_FOLDER = 'certificates';
/** The only folder in which HAProxy may create sockets. */
export const SOCKET_FOLDER = 'sockets';
/** The newest worker takes commands here. */
export const WORKER_SOCKET = `${SOCKET_FOLDER}/worker.sock`;
/** The stream socket on which the daemon receives log lines. */
export const LOG_SOCKET = 'log.sock';
/** The variable of HAProxy's environment that names the version of the files. It may be unset. */
export const VERSION_VARIABLE = 'SHOAL_PLAN';

/** Each worker needs its own relay for log lines: a connection to that of its predecessor would keep that running. */
export function relaySocket(version: string): string {
  return `${SOCKET_FOLDER}/log-${version}`;
}
export const CONFIG_FILE = 'haproxy.cfg';
export const CERTIFICATE_LIST = 'certificates.list';

/** No host name has an underscore at its start. */
const DEFAULT_CERTIFICATE = `${CERTIFICATE_FOLDER}/_default.pem`;

/** Returns the path by which the configuration and commands refer to a file or map of the plan. */
export function planPath(name: string): string {
  return `${PLAN_FOLDER}/${name}`;
}

/** Returns the contents of PLAN_FOLDER, by name. */
export function filesOf(plan: IngressPlan): Map<string, string> {
  const config = [plan.config, ...[...plan.backends.values()].map(backendText)];
  const maps = [...plan.maps].map(([name, entries]) => [name, mapText(entries)] as const);
  const exceptions = wildcardExceptions(plan.certificates);
  return new Map([
    ...plan.files,
    ...maps,
    [CONFIG_FILE, linesText(config)],
    [
      CERTIFICATE_LIST,
      linesText(
        [...certificateFilesOf(plan)].map(([path, { host }]) =>
          listEntry(path, host, exceptions.get(host ?? '')),
        ),
      ),
    ],
  ]);
}

export interface CertificateFile {
  /** Absent for the default certificate. */
  readonly host?: string;
  readonly pem: string;
}

/** Returns the certificates by path. The default one is first, which is how HAProxy recognises it. */
export function certificateFilesOf({
  certificates,
  defaultCertificate,
}: IngressPlan): Map<string, CertificateFile> {
  if (defaultCertificate === undefined) return new Map();
  const files = new Map<string, CertificateFile>([[DEFAULT_CERTIFICATE, { pem: defaultCertificate }]]);
  for (const [host, pem] of certificates) files.set(certificatePath(host), { host, pem });
  return files;
}

/** Returns a line of the list of certificates. Without a filter, a certificate would serve every name that it contains. */
export function listEntry(
  path: string,
  host: string | undefined,
  exceptions: readonly string[] = [],
): string {
  return [path, host ?? '!*', ...exceptions.map((each) => `!${each}`)].join(' ');
}

/** Returns what follows the server's name in the configuration and in `add server`. */
export function serverArguments({ address, port, weight, options }: PlannedServer): string {
  return `${address}:${port} weight ${weight} ${options}`.trimEnd();
}

/** A host name may have 253 bytes and a file name 255, so a suffix would not fit. */
function certificatePath(host: string): string {
  return `${CERTIFICATE_FOLDER}/${host.replace('*', '+')}`;
}

function backendText({ section, servers }: PlannedBackend): string {
  return [section, ...servers.map((server) => `  server ${server.name} ${serverArguments(server)}`)].join(
    '\n',
  );
}

function mapText(entries: ReadonlyMap<string, string>): string {
  return linesText([...entries].map(([key, value]) => `${key} ${value}`));
}

function linesText(lines: readonly string[]): string {
  return lines.map((line) => `${line}\n`).join('');
}
