import { rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type Clock, timerWithoutStalls } from '#proto/base/clock.ts';
import { refused, ShoalError } from '#proto/base/errors.ts';
import type { Log } from '#proto/base/log.ts';
import type { ServiceId } from '#proto/types/ids.ts';
import { maybeReadText } from '../core/linux/files/maybe-read.ts';
import { foreignListener } from '../core/linux/net/port-listener.ts';
import { haproxyProcesses, runHaproxy, startHaproxy } from '../core/linux/processes/haproxy.ts';
import { signalPid } from '../core/linux/processes/process.ts';
import { IngressFolder, type Loaded, MASTER_SOCKET, PROGRAM_LINK } from './folder.ts';
import { Master } from './master.ts';
import type { Headroom } from './plan/capacity.ts';
import type { BackendAssignment } from './plan/ingress-plan.ts';
import { PLAN_FOLDER, WORKER_SOCKET } from './plan/plan-files.ts';
import { firstAlert } from './program.ts';
import { type IngressPlace, killHaproxy } from './remove.ts';
import { Worker } from './worker.ts';

export interface HaproxyOpts extends IngressPlace {
  /** Each old worker keeps the memory of a whole configuration: 64 MiB with 1,000 routes. */
  readonly oldWorkersMax?: number;
}

export interface HaproxyModules {
  readonly clock: Clock;
  readonly log: Log;
  /** Called when the connection to the worker has ended. */
  readonly onWorkerLost: () => void;
}

const OLD_WORKERS_MAX = 32;
/** The pause between two attempts is a twentieth of the time so far, within these limits. */
const POLL_MS_MIN = 10;
const POLL_MS_MAX = 50;
/** Loading 1,000 certificates takes two seconds of processor time. */
const LOAD_MS_MAX = 60_000;
/** If HAProxy's processes have had no worker for this long, they are killed. */
const NO_WORKER_MS_MAX = 10_000;
/** HAProxy prints a line for each change of a server. */
const LOG_BYTES_MAX = 256 * 1024;

/** Starts, finds and reloads the HAProxy of this node. Calls that change it must not overlap. */
export class Haproxy implements Disposable {
  readonly master: Master;
  readonly #opts: HaproxyOpts;
  readonly #modules: HaproxyModules;
  readonly #folder: IngressFolder;
  readonly #logFile: string;
  #worker: Worker | undefined;

  constructor(opts: HaproxyOpts, modules: HaproxyModules) {
    this.#opts = opts;
    this.#modules = modules;
    this.#folder = new IngressFolder(opts.folder);
    this.#logFile = join(opts.folder, 'haproxy.log');
    this.master = new Master(join(opts.folder, MASTER_SOCKET), modules.clock);
  }

  /** The worker that was last found or started. */
  get worker(): Worker | undefined {
    return this.#worker;
  }

  /** Returns the worker, and waits for one that is being restarted. If it returns undefined, no process runs. */
  async findWorker(signal: AbortSignal): Promise<Worker | undefined> {
    if (await this.#worker?.isAccepting()) return this.#worker;
    if (this.#worker !== undefined)
      this.#modules.log.warn('the worker of haproxy has ended', { err: this.#lastAlert() });
    this.#use(undefined);
    const found = await this.#poll(NO_WORKER_MS_MAX, signal, async () => {
      const worker = await this.#connect();
      if (worker !== undefined || haproxyProcesses(this.#opts.folder).length === 0) return { worker };
      const status = await this.master.status();
      return status !== undefined && status.worker === undefined ? { worker } : undefined;
    });
    if (found?.worker === undefined) await killHaproxy(this.#opts, this.#modules.clock);
    return this.#use(found?.worker);
  }

  /** Throws FAILED_PRECONDITION if another program has one of the ports. A reload would pause all ports to get it. */
  requirePorts(ports: readonly number[]): void {
    // The newest worker has the ports. Old ones may have many descriptors to search.
    const own = haproxyProcesses(this.#opts.folder)
      .map(({ pid }) => pid)
      .reverse();
    for (const port of ports) {
      const program = foreignListener(port, own);
      if (program === undefined) continue;
      const remedy =
        'stop it, or set the swarm’s labels shoal.ingress.http-port and shoal.ingress.https-port';
      throw refused(`port ${port} is taken by ${program}: ${remedy}`);
    }
  }

  /** Returns why HAProxy rejects a plan; undefined if it accepts it. Touches no file of the running one. */
  async check(loaded: Loaded, signal: AbortSignal): Promise<string | undefined> {
    const folder = join(this.#opts.folder, 'check');
    try {
      new IngressFolder(folder).write(loaded);
      const { isOk, output } = await runHaproxy(
        { folder, argv: [PROGRAM_LINK, '-c', '-f', PLAN_FOLDER] },
        signal,
      );
      return isOk ? undefined : firstAlert(output);
    } finally {
      rmSync(folder, { recursive: true, force: true });
    }
  }

  /** Starts a worker with this plan. Resolves when no other worker accepts connections or chooses tasks. */
  async load(loaded: Loaded, signal: AbortSignal, left?: Headroom): Promise<void> {
    const previous = this.#worker;
    const write = (): void => {
      previous?.filesReplaced();
      this.#folder.write(loaded, left);
    };
    const pid = await (previous === undefined ? this.#start(write, signal) : this.#reload(write, signal));
    const worker = await this.#await('has started a worker that does not respond', signal, async () => {
      if (await previous?.isAccepting()) return undefined;
      const found = await this.#connect();
      if (found?.pid === pid || !signalPid(pid, 0)) return { found };
      found?.[Symbol.dispose]();
      return undefined;
    });
    if (this.#use(worker.found)?.pid !== pid)
      throw failure(`has ended after its start: ${this.#lastAlert()}`);
    this.#worker?.started(loaded);
    this.#folder.removeOldRelays();
    this.#modules.log.info(previous === undefined ? 'started haproxy' : 'reloaded haproxy', { worker: pid });
    await this.#limitOldWorkers();
  }

  /** Returns the open requests and WebSockets of each service, in all workers; undefined if they are unknown. */
  async openRequests(): Promise<ReadonlyMap<ServiceId, number> | undefined> {
    const status = await this.master.status();
    const assignment = this.#worker?.loaded?.plan.assignment;
    if (status?.worker === undefined || assignment === undefined) return undefined;
    const answers: string[] = [];
    for (const pid of [status.worker, ...status.oldWorkers]) {
      const stats = await this.master.askWorker(pid, SHOW_BACKENDS);
      if (!stats.startsWith('#') && signalPid(pid, 0)) return undefined;
      answers.push(stats);
    }
    return openRequestsIn(answers, assignment);
  }

  maybeTruncateLog(): void {
    if ((statSync(this.#logFile, { throwIfNoEntry: false })?.size ?? 0) > LOG_BYTES_MAX) this.#truncateLog();
  }

  /** Disconnects. HAProxy continues. */
  [Symbol.dispose](): void {
    this.#use(undefined);
  }

  /** Returns the worker's pid. */
  async #start(write: () => void, signal: AbortSignal): Promise<number> {
    write();
    this.#folder.removeOldRelays();
    const argv = [PROGRAM_LINK, '-W', '-db', '-S', `unix@${MASTER_SOCKET},mode,600`, '-f', PLAN_FOLDER];
    const loop = startHaproxy({ ...this.#opts, argv, log: this.#logFile }, this.#modules);
    let reason: string | undefined;
    loop.once('error', (error) => (reason = error.message)).once('exit', () => (reason = this.#lastAlert()));
    return await this.#await('does not start', signal, async () => {
      if (reason !== undefined) throw failure(`cannot start: ${reason}`);
      return (await this.master.status())?.worker;
    });
  }

  /** Returns the new worker's pid. */
  async #reload(write: () => void, signal: AbortSignal): Promise<number> {
    // A master that loads a configuration does not answer, and would lose the signal.
    const before = await this.#await('has a master that does not respond', signal, () =>
      this.master.status(),
    );
    write();
    this.#truncateLog();
    signalPid(before.pid, 'SIGUSR2');
    const { worker } = await this.#await('does not finish its reload', signal, async () => {
      if (!signalPid(before.pid, 0)) throw failure(`has ended during a reload: ${this.#lastAlert()}`);
      const status = await this.master.status();
      return status?.reloads === before.reloads ? undefined : status;
    });
    if (worker !== undefined && worker !== before.worker) return worker;
    this.#folder.removeCurrentRelay();
    throw failure(`cannot reload: ${this.#lastAlert()}`);
  }

  async #limitOldWorkers(): Promise<void> {
    const old = (await this.master.status())?.oldWorkers ?? [];
    if (old.length <= (this.#opts.oldWorkersMax ?? OLD_WORKERS_MAX)) return;
    // The newest one is still finishing ordinary requests.
    const pid = await this.master.leastUsed(old.slice(0, -1));
    if (pid === undefined) return;
    this.#modules.log.warn('haproxy has too many old workers, closing the connections of one', {
      worker: pid,
    });
    signalPid(pid, 'SIGKILL');
  }

  #connect(): Promise<Worker | undefined> {
    const { clock } = this.#modules;
    return Worker.connect(join(this.#opts.folder, WORKER_SOCKET), { folder: this.#folder, clock });
  }

  #use(worker: Worker | undefined): Worker | undefined {
    this.#worker?.[Symbol.dispose]();
    this.#worker = worker;
    void worker?.socket.closed.then(() => this.#worker === worker && this.#modules.onWorkerLost());
    return worker;
  }

  async #await<T>(problem: string, signal: AbortSignal, attempt: () => Promise<T | undefined>): Promise<T> {
    const result = await this.#poll(LOAD_MS_MAX, signal, attempt);
    if (result === undefined) throw failure(problem);
    return result;
  }

  /** Returns the first result of `attempt`; undefined if there is none within `msMax`. */
  async #poll<T>(
    msMax: number,
    signal: AbortSignal,
    attempt: () => Promise<T | undefined>,
  ): Promise<T | undefined> {
    const { clock } = this.#modules;
    const startMs = clock.monotonicMs();
    let isLate = false;
    using _limit = { [Symbol.dispose]: timerWithoutStalls(clock, msMax, () => (isLate = true)) };
    for (;;) {
      const result = await attempt();
      const waitedMs = clock.monotonicMs() - startMs;
      if (result !== undefined || isLate) return result;
      await clock.sleep(Math.min(POLL_MS_MAX, Math.max(POLL_MS_MIN, waitedMs / 20)), signal);
    }
  }

  #truncateLog(): void {
    writeFileSync(this.#logFile, '', { mode: 0o600 });
  }

  #lastAlert(): string {
    return firstAlert(maybeReadText(this.#logFile) ?? '');
  }
}

function failure(problem: string): ShoalError {
  return new ShoalError('UNAVAILABLE', `haproxy ${problem}`);
}

/** Lists the counters of all backends as CSV. */
const SHOW_BACKENDS = 'show stat -1 2 -1';
/** The columns of the backend's name, and of its open requests and connections (management guide, section 9.1). */
const [PXNAME, SCUR] = [0, 4];

/** Returns the open requests and WebSockets of each service that has some, from the workers' answers to SHOW_BACKENDS. */
function openRequestsIn(answers: readonly string[], assignment: BackendAssignment): Map<ServiceId, number> {
  const open = new Map<ServiceId, number>();
  const routes = new Map(Object.entries(assignment).map(([route, backend]) => [backend, route]));
  for (const line of answers.flatMap((answer) => answer.split('\n'))) {
    const row = line.split(',', SCUR + 1);
    const count = Number(row[SCUR]);
    const service = routes.get(row[PXNAME] ?? '')?.split('/')[0] as ServiceId | undefined;
    if (service !== undefined && count > 0) open.set(service, (open.get(service) ?? 0) + count);
  }
  return open;
}
