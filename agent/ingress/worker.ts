import type { Clock } from '#proto/base/clock.ts';
import { ShoalError } from '#proto/base/errors.ts';
import {
  type Command,
  certificateCommands,
  changedCertificates,
  routingChange,
  withCertificateChange,
} from './changes.ts';
import { CommandSocket, infoNumber } from './command-socket.ts';
import type { IngressFolder, Loaded } from './folder.ts';
import { LeavingServers } from './leaving-servers.ts';
import { MAPS, SHUTS_DOWN } from './plan/config/names.ts';
import type { IngressPlan } from './plan/ingress-plan.ts';
import { WAKE_LOG } from './plan/lua/answers.ts';
import { planPath } from './plan/plan-files.ts';

/** A certificate takes HAProxy some milliseconds. After this time the others wait, so that tasks can change in between. */
const CERTIFICATES_MS_MAX = 40;

export interface WorkerModules {
  readonly folder: IngressFolder;
  readonly clock: Clock;
}

export interface RefusedCertificate {
  /** Absent for the default certificate. */
  readonly host: string | undefined;
  readonly pem: string;
  readonly reason: string;
}

/** The process of HAProxy that accepts connections. */
export class Worker implements Disposable {
  readonly pid: number;
  readonly socket: CommandSocket;
  readonly #modules: WorkerModules;
  readonly #leaving: LeavingServers;
  #loaded: Loaded | undefined;
  #isSaved = false;

  /** Returns undefined if no worker answers at this socket, or only one that stops. */
  static async connect(path: string, modules: WorkerModules): Promise<Worker | undefined> {
    const socket = new CommandSocket(path, modules.clock);
    const pid = await acceptingPid(socket);
    // An earlier daemon may have prepared a shutdown that did not come.
    await socket.ask(`del map ${planPath(MAPS.health)} ${SHUTS_DOWN}`).catch(() => undefined);
    if (pid !== undefined) return new Worker(pid, socket, modules);
    socket.close();
    return undefined;
  }

  private constructor(pid: number, socket: CommandSocket, modules: WorkerModules) {
    this.pid = pid;
    this.socket = socket;
    this.#modules = modules;
    this.#leaving = new LeavingServers(socket, modules.clock);
    const record = modules.folder.readRecord();
    if (record?.pid !== pid) return;
    this.#loaded = { plan: record.plan, program: record.program };
    this.#isSaved = true;
    for (const id of record.leaving) this.#leaving.add(id);
  }

  /** Undefined if that is unknown, because a change was interrupted or the daemon did not start this worker. */
  get loaded(): Loaded | undefined {
    return this.#loaded;
  }

  /** False once the worker has ended or a reload has replaced it. */
  async isAccepting(): Promise<boolean> {
    return (await acceptingPid(this.socket)) !== undefined;
  }

  /** See WAKE_LOG. One line is not enough if it goes into a connection that is just closing. */
  async wakeLog(): Promise<void> {
    await this.socket.ask(WAKE_LOG).catch(() => undefined);
  }

  /** Notes that this worker has just started from the files, which contain `loaded`. */
  started(loaded: Loaded): void {
    this.#loaded = loaded;
    this.#writeRecord(loaded);
  }

  /** Notes that the files contain another plan. */
  filesReplaced(): void {
    this.#isSaved = false;
  }

  /** Writes the files, so that the next worker continues with what this one runs. */
  save(): void {
    if (this.#isSaved || this.#loaded === undefined) return;
    this.#modules.folder.write(this.#loaded);
    this.#writeRecord(this.#loaded);
  }

  /** Changes servers and maps to those of `plan`, which must need no reload. */
  async changeRouting(plan: IngressPlan): Promise<void> {
    await this.#change(async (before) => {
      const { commands, added, removed } = routingChange(before, plan);
      if (commands.length === 0 && before.assignment === plan.assignment) return before;
      this.#beginChange();
      for (const id of added) this.#leaving.forget(id);
      const [refusal] = (await Promise.all(commands.map((each) => this.#refusalOf(each)))).filter(Boolean);
      if (refusal !== undefined) throw new ShoalError('UNAVAILABLE', `haproxy refused a change: ${refusal}`);
      for (const id of removed) this.#leaving.add(id);
      return { ...before, backends: plan.backends, maps: plan.maps, assignment: plan.assignment };
    });
  }

  /** Changes certificates towards those of `plan`. Returns false if another call is needed for the rest. */
  async changeCertificates(
    plan: IngressPlan,
    onRefused: (refused: RefusedCertificate) => void,
  ): Promise<boolean> {
    const { clock } = this.#modules;
    const untilMs = clock.monotonicMs() + CERTIFICATES_MS_MAX;
    for (const change of changedCertificates(this.#loaded?.plan ?? plan, plan)) {
      if (clock.monotonicMs() > untilMs) return false;
      await this.#change(async (before) => {
        this.#beginChange();
        const reason = await this.#firstRefusal(certificateCommands(change));
        if (reason === undefined) return withCertificateChange(before, change);
        if (change.file === undefined)
          throw new ShoalError('UNAVAILABLE', `haproxy refused a change: ${reason}`);
        await this.socket.ask(`abort ssl cert ${change.path}`);
        if (change.isNew) await this.socket.ask(`del ssl cert ${change.path}`);
        onRefused({ host: change.host, pem: change.file.pem, reason });
        return before;
      });
    }
    return true;
  }

  /** Disconnects. The process continues. */
  [Symbol.dispose](): void {
    this.#leaving[Symbol.dispose]();
    this.socket.close();
  }

  async #change(step: (before: IngressPlan) => Promise<IngressPlan>): Promise<void> {
    const loaded = this.#loaded;
    if (loaded === undefined) throw new ShoalError('UNAVAILABLE', 'the state of haproxy is unknown');
    try {
      this.#loaded = { ...loaded, plan: await step(loaded.plan) };
    } catch (error) {
      this.#loaded = undefined;
      throw error;
    }
  }

  #beginChange(): void {
    if (this.#isSaved) this.#modules.folder.removeRecord();
    this.#isSaved = false;
  }

  #writeRecord(loaded: Loaded): void {
    this.#modules.folder.writeRecord({ ...loaded, pid: this.pid, leaving: this.#leaving.ids() });
    this.#isSaved = true;
  }

  async #firstRefusal(commands: readonly Command[]): Promise<string | undefined> {
    for (const command of commands) {
      const refusal = await this.#refusalOf(command);
      if (refusal !== undefined) return refusal;
    }
    return undefined;
  }

  /** The text names only the kind of the command, because its arguments may be secret. */
  async #refusalOf({ text, success }: Command): Promise<string | undefined> {
    const answer = await this.socket.ask(text);
    return success.test(answer)
      ? undefined
      : `${text.split(' ', 2).join(' ')}: ${answer.replaceAll('\n', ' ')}`;
  }
}

async function acceptingPid(socket: CommandSocket): Promise<number | undefined> {
  const info = await socket.ask('show info').catch(() => '');
  return infoNumber(info, 'Stopping') === 0 ? infoNumber(info, 'Pid') : undefined;
}
