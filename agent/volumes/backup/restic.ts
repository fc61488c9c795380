import { mkdir } from 'node:fs/promises';
import type { Clock } from '#proto/base/clock.ts';
import { MINUTE_MS } from '#proto/base/duration.ts';
import { refused, ShoalError } from '#proto/base/errors.ts';
import type { ProxyOpts } from '#proto/http/outgoing/proxies.ts';
import type { RepositoryAccess } from '#proto/types/volumes/assigned.ts';
import { PRIORITIES } from '../../core/containers/priorities.ts';
import {
  type ConfinedMount,
  type ConfinedSpec,
  LAUNCH_FAILED,
} from '../../core/linux/processes/confined/spec.ts';
import type { Connections } from './connections.ts';
import { detailOf, failureKindOf, hasFailed, ResticError } from './failures.ts';
import { type Patience, ResticRun, type RunOpts, type RunResult } from './run.ts';
import { sftpLoginSpec, sshFilesOf } from './sftp.ts';

export interface ResticOpts {
  /** The machine's name, for messages. */
  readonly hostname: string;
  /**
   * The host name in restic's locks; unique in the cluster. restic takes a lock with its own host name as stale if no
   * process has that pid, so machines with equal names would remove each other's locks.
   */
  readonly lockHost: string;
  /** Keeps the encrypted indexes of repositories between runs. */
  readonly cacheDir?: string;
  readonly proxies?: ProxyOpts;
  /** The cgroup, beside those of the containers, for the commands that yield to tasks. */
  readonly cgroup?: string;
}

export interface ResticModules {
  /** Returns the path of restic; undefined if it is not installed. */
  readonly findRestic: () => string | undefined;
  readonly connections: Pick<Connections, 'use'>;
  readonly clock: Clock;
}

/** Where a repository is, and what opens it. */
export type Credentials = Pick<RepositoryAccess, 'repository' | 'password' | 'env' | 'uncommentedEnv'>;

export interface Call extends RunOpts {
  readonly args: readonly string[];
  readonly mounts?: readonly ConfinedMount[];
  /** Takes no lock and changes nothing, so it works beside a prune and after a node has left a lock behind. */
  readonly isReadOnly?: boolean;
  /** Reads everything from the repository itself. */
  readonly avoidsCache?: boolean;
}

/** For calls that show whether a repository answers, while a user waits. */
export const BRIEF: Patience = { silenceMsMax: 25_000, failingMsMax: 5_000 };
/** For transfers. restic 0.14 itself repeats a request for only about a minute. */
export const PATIENT: Patience = { silenceMsMax: 5 * MINUTE_MS, failingMsMax: 5 * MINUTE_MS };

/** `restic backup` has written a snapshot that lacks files. */
const INCOMPLETE = 3;
/** No service waits for these commands, as it does for a restore. */
const BACKGROUND_COMMANDS = ['backup', 'check', 'forget', 'prune'];
const REPOSITORY_PATH = '/repository';
const CACHE_PATH = '/cache';

export function isFolder({ repository }: Pick<Credentials, 'repository'>): boolean {
  return repository.startsWith('/');
}

/** Runs restic. It sees only the repository, its cache and the given folders. */
export class Restic {
  readonly #opts: ResticOpts;
  readonly #modules: ResticModules;
  /** The repositories whose keys contain what looks like a comment. */
  readonly #takeKeysWhole = new Set<string>();

  constructor(opts: ResticOpts, modules: ResticModules) {
    this.#opts = opts;
    this.#modules = modules;
  }

  /** Returns restic's output. Throws ResticError if it fails. */
  async call(access: Credentials, call: Call): Promise<readonly Buffer[]> {
    const { repository, uncommentedEnv } = access;
    if (uncommentedEnv === undefined) return await this.#whenConnectable(access, call);
    const uncommented = { ...access, env: uncommentedEnv };
    const [likely, other] = this.#takeKeysWhole.has(repository)
      ? [access, uncommented]
      : [uncommented, access];
    try {
      return await this.#whenConnectable(likely, call);
    } catch (error) {
      // Input cannot be read twice. The call that has prepared the repository has found the right keys.
      if (!hasFailed(error, 'denied') || call.input) throw error;
    }
    const output = await this.#whenConnectable(other, call);
    this.#takeKeysWhole[other === access ? 'add' : 'delete'](repository);
    return output;
  }

  #whenConnectable(access: Credentials, call: Call): Promise<readonly Buffer[]> {
    if (isFolder(access)) return this.#run(access, call);
    const { repository } = access;
    const [backend] = repository.split(':');
    const run = (count: number): Promise<readonly Buffer[]> => {
      // For SFTP, the option counts requests within one connection.
      const limit = backend === 'sftp' ? [] : [`--option=${backend}.connections=${count}`];
      return this.#run(access, { ...call, args: [...call.args, ...limit] });
    };
    return this.#modules.connections.use({ repository, isBrief: call.patience === BRIEF }, run, call.signal);
  }

  async #run(access: Credentials, call: Call): Promise<readonly Buffer[]> {
    const spec = await this.#specOf(access, call);
    const result = await ResticRun.toEnd(spec, call, this.#modules.clock);
    if (result.code === 0 && !result.gaveUp && result.skipped === undefined) return result.output;
    const failure = this.#failureOf(result, access, call);
    if (!hasFailed(failure, 'no-session')) throw failure;
    throw (await this.#loginFailure(access, call.signal)) ?? failure;
  }

  /** Logs in once more, to get ssh's whole message. Not more often: servers ban a client after about five refused logins. */
  async #loginFailure(access: Credentials, signal: AbortSignal): Promise<ResticError | undefined> {
    const spec = sftpLoginSpec(access, this.#opts.hostname);
    if (spec === undefined) return undefined;
    const { code, stderr } = await ResticRun.toEnd(spec, { patience: BRIEF, signal }, this.#modules.clock);
    const kind = failureKindOf(stderr);
    return code === 0 || kind === 'other'
      ? undefined
      : new ResticError(kind, access.repository, detailOf(stderr));
  }

  /** Returns whether restic has version 0.`wanted` or a later one. */
  async isAtLeast(wanted: number, signal: AbortSignal): Promise<boolean> {
    const spec = { program: this.#program(), args: ['version'], mounts: [], isSingleProcess: true };
    const { output } = await ResticRun.toEnd(spec, { patience: BRIEF, signal }, this.#modules.clock);
    const [, major, minor] = /^restic (\d+)\.(\d+)/.exec(Buffer.concat(output).toString()) ?? [];
    return Number(major) > 0 || Number(minor) >= wanted;
  }

  #program(): string {
    const program = this.#modules.findRestic();
    if (program !== undefined) return program;
    throw refused(
      `restic is not installed on ${this.#opts.hostname}: install it there, for example with "apt-get install restic"`,
    );
  }

  async #specOf(
    access: Credentials,
    { args, mounts = [], isReadOnly = false, avoidsCache }: Call,
  ): Promise<ConfinedSpec> {
    const { lockHost, cacheDir, proxies, cgroup } = this.#opts;
    const program = this.#program();
    const folder = { source: access.repository, target: REPOSITORY_PATH, isWritable: !isReadOnly };
    // A repository in a folder is read as fast as a cache.
    const cache = isFolder(access) || avoidsCache ? undefined : cacheDir;
    if (cache !== undefined) await mkdir(cache, { recursive: true, mode: 0o700 });
    return {
      program,
      args: [
        ...(cache === undefined ? ['--no-cache'] : [`--cache-dir=${CACHE_PATH}`]),
        ...(isReadOnly ? ['--no-lock'] : []),
        ...args,
      ],
      env: environmentOf(access, proxies),
      mounts: [
        ...(isFolder(access) ? [folder] : []),
        ...(cache === undefined ? [] : [{ source: cache, target: CACHE_PATH, isWritable: true }]),
        ...mounts,
      ],
      ...(access.repository.startsWith('sftp:') && { files: sshFilesOf(access, this.#opts.hostname) }),
      hasNetwork: !isFolder(access),
      hostname: lockHost,
      isSingleProcess: true,
      ...(BACKGROUND_COMMANDS.includes(args[0] ?? '') && {
        background: { oomScoreAdj: PRIORITIES.backup.OomScoreAdj, cgroup },
      }),
    };
  }

  #failureOf(
    { code, stderr: last, gaveUp, skipped = '' }: RunResult,
    { repository }: Credentials,
    { args, patience }: Call,
  ): ShoalError {
    const { hostname } = this.#opts;
    const stderr = `${skipped}\n${last}`.trim();
    const where = `${repository} on ${hostname}`;
    const name = isFolder({ repository }) ? where : repository;
    const detail = detailOf(stderr.replaceAll(`${REPOSITORY_PATH}/`, () => `${repository}/`));
    if (gaveUp === 'silence')
      return new ResticError('unreachable', name, `no response for ${patience.silenceMsMax / 1_000} s`);
    if (code === LAUNCH_FAILED)
      return stderr.includes('ENOENT') && stderr.includes(repository)
        ? new ResticError('missing', name, 'no such directory')
        : new ShoalError('INTERNAL', `cannot start restic on ${hostname}: ${stderr}`);
    const kind = code === INCOMPLETE && args[0] === 'backup' ? 'incomplete' : failureKindOf(stderr, code);
    return new ResticError(kind, name, detail || `restic has ended with code ${code}`);
  }
}

/** Only root can read the environment of a process, but every user can read its arguments. */
function environmentOf(access: Credentials, proxies: ProxyOpts | undefined): Record<string, string> {
  const { RESTIC_REST_USERNAME: user, RESTIC_REST_PASSWORD: restPassword = '', ...keys } = access.env;
  // restic reads these two variables only from version 0.16.1 on.
  const userInfo =
    user === undefined ? '' : `${encodeURIComponent(user)}:${encodeURIComponent(restPassword)}@`;
  return {
    ...(access.repository.startsWith('s3:') && keys),
    ...(proxies && { HTTP_PROXY: proxies.http, HTTPS_PROXY: proxies.https, NO_PROXY: proxies.no }),
    RESTIC_REPOSITORY: isFolder(access)
      ? REPOSITORY_PATH
      : access.repository.replace('://', () => `://${userInfo}`),
    RESTIC_PASSWORD: access.password,
    RESTIC_PROGRESS_FPS: '1',
  };
}
