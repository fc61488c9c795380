import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { ClusterUpdate } from '#agent/session/conversation.ts';
import { Managers } from '#agent/session/managers.ts';
import { Session } from '#agent/session/session.ts';
import { nullLog } from '#proto/base/log.ts';
import { systemRandom } from '#proto/base/random.ts';
import { assignments } from '#proto/convert/assignments.ts';
import type { AgentMessage, ManagerMessage, StandbyReply } from '#proto/gen/shoal.ts';
import { decode, type EncodableMessage, encode } from '#proto/rpc/codec.ts';
import type { CallOpts, Client, RpcDialer } from '#proto/rpc/types.ts';
import { type AssignmentDiff, NO_CHANGES, type NodeAssignments } from '#proto/types/assignments.ts';
import type { TaskId } from '#proto/types/ids.ts';
import type { TaskStatus } from '#proto/types/objects.ts';
import { repeatUntil } from '#test/support/wait-for.ts';
import { descriptionOf } from '../../../support/store-changes.ts';
import { settlePromises, VirtualClock } from '../../../support/virtual-clock.ts';

export const PERIOD_MS = 5_000;

/** A simulated manager's side of one session. */
export class Line {
  readonly addr: string;
  readonly received: AgentMessage[] = [];
  ended = false;
  cannotServe = '';
  #say: (next: EncodableMessage<ManagerMessage> | Error | undefined) => void = () => undefined;
  readonly #queued: (EncodableMessage<ManagerMessage> | Error | undefined)[] = [];

  constructor(addr: string) {
    this.addr = addr;
  }

  /** Sends a message to the agent. An error ends the session with that error, undefined ends it normally. */
  say(next: EncodableMessage<ManagerMessage> | Error | undefined): void {
    this.#queued.push(next);
    this.#say(next);
  }

  welcome(diff: Partial<AssignmentDiff> = { complete: true }): void {
    this.say({ welcome: { sessionId: 's', heartbeatPeriodMs: PERIOD_MS } });
    this.assign(diff);
  }

  assign(diff: Partial<AssignmentDiff>, more = false): void {
    this.say({ assignments: assignments.toWire({ ...BLANK, ...diff }), more });
  }

  async *session(
    requests: AsyncIterable<EncodableMessage<AgentMessage>>,
    opts: CallOpts = {},
  ): AsyncGenerator<ManagerMessage> {
    void this.#listen(requests);
    try {
      for (;;) {
        while (this.#queued.length === 0) await this.#next(opts.signal as AbortSignal);
        const next = this.#queued.shift();
        if (next === undefined) return;
        if (next instanceof Error) throw next;
        yield decode('ManagerMessage', encode('ManagerMessage', next));
      }
    } finally {
      this.ended = true;
    }
  }

  #next(signal: AbortSignal): Promise<unknown> {
    return new Promise((resolve, reject) => {
      this.#say = resolve;
      if (signal.aborted) reject(signal.reason);
      signal.addEventListener('abort', () => reject(signal.reason));
    });
  }

  async #listen(requests: AsyncIterable<EncodableMessage<AgentMessage>>): Promise<void> {
    try {
      for await (const message of requests)
        this.received.push(decode('AgentMessage', encode('AgentMessage', message)));
    } catch {
      // The session has ended.
    }
  }

  /** A standby call instead of a session. */
  async standby(): Promise<StandbyReply> {
    this.ended = true;
    return { cannotServe: this.cannotServe };
  }

  /** Returns the kinds of all received messages. */
  kinds(): string[] {
    return this.received.map((message) => Object.keys(message).find((key) => message[key as never]) ?? '');
  }
}

export const BLANK: AssignmentDiff = { ...NO_CHANGES, version: 1 };

interface Scene extends AsyncDisposable {
  readonly session: Session;
  readonly clock: VirtualClock;
  readonly managers: Managers;
  readonly lines: Line[];
  readonly assigned: NodeAssignments[];
  readonly updates: ClusterUpdate[];
  /** Returns the latest session. If it has ended, waits for the next one. */
  line(): Promise<Line>;
}

interface SceneOpts {
  readonly managers?: readonly string[];
  readonly local?: () => string | undefined;
  /** Why the manager at an address cannot serve agents; empty if it can. */
  readonly cannotServe?: (addr: string) => string;
  readonly storedVersion?: number;
  readonly statuses?: () => [TaskId, TaskStatus][];
}

export async function scene(opts: SceneOpts = {}): Promise<Scene> {
  const dir = await mkdtemp(join(tmpdir(), 'shoal-test-session-'));
  const managers = await Managers.open(dir, { random: systemRandom, log: nullLog });
  await managers.learn((opts.managers ?? ['m1:1', 'm2:1']).map((addr) => ({ addr })));
  const clock = new VirtualClock();
  const lines: Line[] = [];
  const assigned: NodeAssignments[] = [];
  const updates: ClusterUpdate[] = [];
  const dialer: RpcDialer = {
    client: (_service, addr) => {
      const line = new Line(addr);
      line.cannotServe = opts.cannotServe?.(addr) ?? '';
      lines.push(line);
      return line as unknown as Client<never>;
    },
  };
  const session = new Session(descriptionOf('n1'), {
    dialer,
    managers,
    clock,
    random: { next: () => 0.5, bytes: systemRandom.bytes },
    log: nullLog,
    consumer: { onAssigned: (next) => void assigned.push(next) },
    statuses: opts.statuses ?? (() => []),
    storedVersion: () => opts.storedVersion ?? 0,
    onCluster: (next) => void updates.push(next),
    onCertificateFailure: () => undefined,
    localAddr: opts.local ?? (() => undefined),
  });
  return {
    session,
    clock,
    managers,
    lines,
    assigned,
    updates,
    async line() {
      await repeatUntil(
        () => lines.length > 0 && !lines.at(-1)?.ended,
        () => clock.advance(50),
      );
      await settlePromises();
      return lines.at(-1) as Line;
    },
    async [Symbol.asyncDispose]() {
      await session[Symbol.asyncDispose]();
      await rm(dir, { recursive: true });
    },
  };
}
