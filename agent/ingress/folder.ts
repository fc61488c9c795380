import {
  chmodSync,
  chownSync,
  mkdirSync,
  mkdtempSync,
  readlinkSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { basename, join } from 'node:path';
import { HAPROXY_ID } from '#proto/types/haproxy-user.ts';
import { entryNames, maybeReadJson, maybeReadText } from '../core/linux/files/maybe-read.ts';
import type { Headroom } from './plan/capacity.ts';
import { reloadLimitLines } from './plan/config/admission.ts';
import type { IngressPlan, PlannedBackend } from './plan/ingress-plan.ts';
import {
  CERTIFICATE_FOLDER,
  certificateFilesOf,
  filesOf,
  PLAN_FOLDER,
  planPath,
  relaySocket,
  SOCKET_FOLDER,
  VERSION_VARIABLE,
  WORKER_SOCKET,
} from './plan/plan-files.ts';
import type { HaproxyProgram } from './program.ts';

/** The master runs this link at each reload, so it follows a program that has moved. */
export const PROGRAM_LINK = planPath('haproxy');
export const MASTER_SOCKET = `${SOCKET_FOLDER}/master.sock`;

/** HAProxy reads the files *.cfg of the plan's folder in the order of their names. */
const PROCESS_FILE = '0-process.cfg';
/** An old worker may keep its WebSockets for a day. HAProxy sizes its tables by the limit of descriptors. */
const processConfig = (version: string, left: Headroom | undefined): string => `global
  setenv ${VERSION_VARIABLE} ${version}
  stats socket unix@${WORKER_SOCKET} mode 600 level admin
  stats timeout 1h
  hard-stop-after 24h
  fd-hard-limit 262144
  ${reloadLimitLines(left).join('\n  ')}
`;

const VERSION_PREFIX = 'plan-';
const RECORD = planPath('worker.json');
/** Changes with the record's fields, and with a `processConfig` that comes without a new plan. A worker with another format is reloaded. */
const RECORD_FORMAT = 1;

/** What a worker runs. */
export interface Loaded {
  readonly plan: IngressPlan;
  readonly program: HaproxyProgram;
}

/** Lets the next daemon continue with a worker. It exists only while that worker and the files agree. */
export interface WorkerRecord extends Loaded {
  readonly pid: number;
  /** Servers in maintenance, as BACKEND/NAME. */
  readonly leaving: readonly string[];
}

type Entries<Value> = readonly (readonly [string, Value])[];

interface StoredRecord extends Omit<WorkerRecord, 'plan'>, Pick<IngressPlan, 'config' | 'assignment'> {
  readonly format: number;
  readonly files: Entries<string>;
  readonly backends: Entries<PlannedBackend>;
  readonly maps: Entries<Entries<string>>;
  /** The paths of the certificates, with their hosts; none for the default one. */
  readonly certificates: readonly (readonly [path: string, host?: string])[];
}

/**
 * HAProxy's working directory. HAProxy can read it, and write only its sockets. The files of a plan appear together, by
 * one change of a link, so HAProxy can start from them whenever the daemon was killed.
 */
export class IngressFolder {
  readonly path: string;
  /** The content of the certificate files, by path. */
  #certificates: Map<string, string>;

  constructor(path: string) {
    this.path = path;
    makeFolder(path, 0);
    makeFolder(join(path, CERTIFICATE_FOLDER), 0);
    makeFolder(join(path, SOCKET_FOLDER), HAPROXY_ID);
    const paths = entryNames(join(path, CERTIFICATE_FOLDER)).map((name) => `${CERTIFICATE_FOLDER}/${name}`);
    this.#certificates = new Map(paths.map((each) => [each, maybeReadText(join(path, each)) ?? '']));
  }

  /** Replaces all files, and so removes the record. `left` is what the running workers leave for the next one. */
  write({ plan, program }: Loaded, left?: Headroom): void {
    const certificates = certificateFilesOf(plan);
    for (const [path, { pem }] of certificates) {
      if (this.#certificates.get(path) === pem) continue;
      this.#replace(path, pem);
      this.#certificates.set(path, pem);
    }
    this.#switchTo(filesOf(plan), program, left);
    for (const path of this.#certificates.keys()) {
      if (certificates.has(path)) continue;
      rmSync(join(this.path, path), { force: true });
      this.#certificates.delete(path);
    }
  }

  /** Call this when no worker from earlier files accepts connections. */
  removeOldRelays(): void {
    const current = this.#currentRelay();
    for (const name of entryNames(join(this.path, SOCKET_FOLDER))) {
      const path = `${SOCKET_FOLDER}/${name}`;
      if (path.startsWith(relaySocket('')) && path !== current)
        rmSync(join(this.path, path), { force: true });
    }
  }

  /** Call this when no worker could start from the current files. */
  removeCurrentRelay(): void {
    rmSync(join(this.path, this.#currentRelay()), { force: true });
  }

  writeRecord({ plan, ...worker }: WorkerRecord): void {
    const stored: StoredRecord = {
      ...{ format: RECORD_FORMAT, ...worker, config: plan.config, assignment: plan.assignment },
      files: [...plan.files],
      backends: [...plan.backends],
      maps: [...plan.maps].map(([name, entries]) => [name, [...entries]]),
      certificates: [...certificateFilesOf(plan)].map(([path, { host }]) => (host ? [path, host] : [path])),
    };
    this.#replace(RECORD, JSON.stringify(stored));
  }

  removeRecord(): void {
    rmSync(join(this.path, RECORD), { force: true });
  }

  readRecord(): WorkerRecord | undefined {
    const stored = maybeReadJson(join(this.path, RECORD)) as StoredRecord | undefined;
    if (stored?.format !== RECORD_FORMAT) return undefined;
    const { pid, leaving, program, config, assignment } = stored;
    const pems = stored.certificates.map(
      ([path, host]) => [host ?? '', this.#certificates.get(path) ?? ''] as const,
    );
    const [first, ...others] = pems;
    const plan: IngressPlan = {
      ...{ config, assignment, files: new Map(stored.files), backends: new Map(stored.backends) },
      maps: new Map(stored.maps.map(([name, entries]) => [name, new Map(entries)])),
      certificates: new Map(others),
      ...(first && { defaultCertificate: first[1] }),
    };
    return { pid, leaving, program, plan };
  }

  #currentRelay(): string {
    return relaySocket(readlinkSync(join(this.path, PLAN_FOLDER)));
  }

  #switchTo(files: ReadonlyMap<string, string>, program: HaproxyProgram, left: Headroom | undefined): void {
    const version = mkdtempSync(join(this.path, VERSION_PREFIX));
    makeFolder(version, 0);
    for (const [name, text] of files) writeReadable(join(version, name), text);
    writeReadable(join(version, PROCESS_FILE), processConfig(basename(version), left));
    symlinkSync(program.path, join(version, basename(PROGRAM_LINK)));
    symlinkSync(basename(version), join(version, 'link'));
    renameSync(join(version, 'link'), join(this.path, PLAN_FOLDER));
    for (const name of entryNames(this.path))
      if (name.startsWith(VERSION_PREFIX) && name !== basename(version))
        rmSync(join(this.path, name), { recursive: true, force: true });
  }

  #replace(path: string, text: string): void {
    const temporary = join(this.path, 'new');
    writeReadable(temporary, text);
    renameSync(temporary, join(this.path, path));
  }
}

/** New files in the folder get HAProxy's group. */
function makeFolder(path: string, owner: number): void {
  mkdirSync(path, { recursive: true, mode: 0o700 });
  chownSync(path, owner, HAPROXY_ID);
  chmodSync(path, 0o2750);
}

function writeReadable(path: string, text: string): void {
  writeFileSync(path, text);
  // The daemon's umask may be stricter.
  chmodSync(path, 0o640);
}
