import type { Clock } from '#proto/base/clock.ts';
import { ShoalError } from '#proto/base/errors.ts';
import type { Random } from '#proto/base/random.ts';
import type { WakeSignal } from '#proto/base/wake.ts';
import { assignments } from '#proto/convert/assignments.ts';
import { exportSettings } from '#proto/convert/export.ts';
import { encodeLoads } from '#proto/convert/load.ts';
import { encodeRequests } from '#proto/convert/measured-requests.ts';
import { nodeDescription, nodeRole } from '#proto/convert/node.ts';
import { taskStatus } from '#proto/convert/task.ts';
import type {
  AgentMessage,
  AgentMessageKnown,
  ManagerMessage,
  ManagerMessageWelcome,
} from '#proto/gen/shoal.ts';
import type { EncodableMessage } from '#proto/rpc/codec.ts';
import type { Client } from '#proto/rpc/types.ts';
import { type AssignmentDiff, changesDataPlane, type NodeAssignments } from '#proto/types/assignments.ts';
import type { NodeId, ServiceId } from '#proto/types/ids.ts';
import type { MeasuredRequests } from '#proto/types/ingress/measured-requests.ts';
import type { MachineLoad, TaskLoad } from '#proto/types/load.ts';
import type { NodeDescription } from '#proto/types/objects.ts';
import type { ExportSettings } from '#proto/types/settings/export.ts';
import { applyDiff, networksOf } from './assigned.ts';
import type { KnownManager } from './managers.ts';
import type { WantedCertificate } from './renewal.ts';
import type { Reports } from './reports.ts';

/** Messages that this node has to send, whichever manager it is connected to. `changed` wakes the sender. */
export interface OutgoingMessages {
  description: NodeDescription;
  readonly reports: Reports;
  /** The newest measurement, until it is sent with a heartbeat. */
  loads?: { readonly tasks: readonly TaskLoad[]; readonly machine: MachineLoad | undefined } | undefined;
  /** True if the previous measurement was still unsent when `loads` was set. A heartbeat is then sent at once. */
  areLoadsOverdue?: boolean;
  /** The newest measurement of requests. A heartbeat is sent for it at once. */
  requests?: MeasuredRequests | undefined;
  /** The services for which requests wait, until they are sent. */
  wakes?: Set<ServiceId> | undefined;
  /** Version of the assignments that the data plane reflects. */
  appliedVersion: number;
  /** Set when the node leaves and its tasks should move at once. */
  goodbye?: string;
  readonly changed: WakeSignal;
}

/** Cluster information from a manager: the other managers, and this node's role. */
export interface ClusterUpdate {
  readonly managers: readonly KnownManager[];
  /** The certificate that this node should have. */
  readonly certificate: WantedCertificate;
  /** PEM. */
  readonly roots: string;
  readonly refusesWorkerImages: boolean;
  readonly export?: ExportSettings;
}

export type Welcome = Pick<ManagerMessageWelcome, 'epoch' | 'resumed'>;

interface ConversationModules {
  readonly clock: Clock;
  readonly random: Pick<Random, 'next'>;
  /** Called when the manager has accepted the node; assignment versions of this session belong to `epoch`. */
  readonly welcomed: (welcome: Welcome) => void;
  readonly onCluster: (update: ClusterUpdate) => void;
  /** Called with why the manager cannot serve this node, or '' once it can. Later messages wait for the promise. */
  readonly onCannotServe: (reason: string) => Promise<void>;
  readonly assigned: () => NodeAssignments;
  /** Returns the epoch of the assignments that `assigned` returns. */
  readonly epoch: () => number;
  /** Throws to end the session. */
  readonly onAssigned: (assigned: NodeAssignments, complete: boolean) => void;
}

/** Random share by which a heartbeat is earlier or later, so that nodes don't send at the same moment. */
const BEAT_JITTER = 0.1;
const WELCOME_MS_MAX = 10_000;

/** One session with one manager, from hello until either side ends it. */
export class ManagerStream {
  readonly #out: OutgoingMessages;
  readonly #modules: ConversationModules;
  readonly #ended = new AbortController();
  #cancelTimer: () => void = () => undefined;
  #beatDue = false;
  /** The assignments so far, while more messages of the same version follow. */
  #building: NodeAssignments | undefined;
  #complete = false;
  /** The newest version that changed the data plane. Later versions, which changed only tasks, need no acknowledgement. */
  #awaitedVersion: number;

  constructor(out: OutgoingMessages, modules: ConversationModules) {
    this.#out = out;
    this.#modules = modules;
    this.#awaitedVersion = modules.assigned().version;
  }

  /** Resolves when the manager ends the session after a goodbye. Throws on any other end, or if the welcome times out. */
  async run(client: Client<'Dispatcher'>, signal: AbortSignal): Promise<void> {
    const abort = (): void => this.#ended.abort(signal.reason);
    signal.addEventListener('abort', abort, { once: true });
    this.#after(WELCOME_MS_MAX, () => this.#ended.abort(notWelcomed()));
    try {
      signal.throwIfAborted();
      const ended = this.#ended.signal;
      for await (const message of client.session(this.#speak(ended), { signal: ended })) {
        if (message.serving) await this.#modules.onCannotServe(message.serving.cannotServe);
        ended.throwIfAborted();
        this.#hear(message);
      }
    } finally {
      this.#cancelTimer();
      signal.removeEventListener('abort', abort);
      this.#ended.abort(new Error('the session has ended'));
      this.#out.reports.reset();
    }
  }

  /** Ends the session from this side: `run` throws the reason. */
  end(reason: Error): void {
    this.#ended.abort(reason);
  }

  async *#speak(signal: AbortSignal): AsyncGenerator<EncodableMessage<AgentMessage>> {
    const out = this.#out;
    let description: NodeDescription | undefined;
    let appliedVersion = 0;
    for (;;) {
      if (description !== out.description) {
        const first = description === undefined;
        description = out.description;
        yield {
          hello: {
            description: nodeDescription.toWire(description),
            known: first ? this.#known() : null,
            movesItself: true,
          },
        };
      }
      if (out.wakes !== undefined) {
        const serviceIds = [...out.wakes];
        out.wakes = undefined;
        yield { wake: { serviceIds } };
      }
      if (this.#beatDue || out.areLoadsOverdue || out.requests) yield this.#takeHeartbeat();
      if (appliedVersion < Math.min(out.appliedVersion, this.#awaitedVersion)) {
        appliedVersion = out.appliedVersion;
        yield { networkReady: { version: appliedVersion } };
      }
      const batch = out.reports.take();
      if (batch !== undefined) {
        const reports = batch.reports.map(([taskId, status]) => ({
          taskId,
          status: taskStatus.toWire(status),
        }));
        yield { reports: { serial: batch.serial, reports } };
      } else if (out.goodbye !== undefined && out.reports.idle) {
        yield { goodbye: { reason: out.goodbye } };
        return;
      } else {
        await out.changed.wait(signal);
      }
    }
  }

  #takeHeartbeat(): EncodableMessage<AgentMessage> {
    const out = this.#out;
    const { loads, requests } = out;
    this.#beatDue = false;
    out.loads = undefined;
    out.requests = undefined;
    out.areLoadsOverdue = false;
    return {
      heartbeat: {
        load: loads && encodeLoads(loads.tasks, loads.machine),
        requests: requests && encodeRequests(requests),
      },
    };
  }

  /** The state that this node already has, so that the manager sends only changes. */
  #known(): EncodableMessage<AgentMessageKnown> | null {
    const known = this.#modules.assigned();
    const { version, revisions, secretsAndConfigs } = known;
    if (version === 0) return null;
    return {
      epoch: this.#modules.epoch(),
      version,
      networks: networksOf(known),
      revisions: [...revisions.values()].map(({ serviceId, specVersion }) => ({ serviceId, specVersion })),
      files: [...secretsAndConfigs.keys()],
      isIngressNode: known.self.ingress !== undefined,
    };
  }

  #hear(message: ManagerMessage): void {
    if (message.welcome) this.#welcome(message.welcome);
    if (message.reportsStored) this.#stored(message.reportsStored.serial);
    if (message.assignments) this.#assign(assignments.fromWire(message.assignments), message.more);
    if (message.cluster) {
      const { managers, role, rootCertificates, issuer, renewalSpreadMs: spreadMs } = message.cluster;
      const { wasIssuedOtherRole, refusesWorkerImages } = message.cluster;
      this.#modules.onCluster({
        managers: managers.map(({ nodeId, addr }) => ({ nodeId: nodeId as NodeId, addr })),
        certificate: {
          role: nodeRole.fromWire(role),
          wasIssuedOtherRole,
          spreadMs,
          ...(issuer && { issuer }),
        },
        roots: rootCertificates,
        refusesWorkerImages,
        ...(message.cluster.export && { export: exportSettings.fromWire(message.cluster.export) }),
      });
    }
  }

  #welcome({ heartbeatPeriodMs: periodMs, epoch, resumed }: ManagerMessageWelcome): void {
    this.#modules.welcomed({ epoch, resumed });
    const beat = (): void => {
      const jitter = 1 - BEAT_JITTER + 2 * BEAT_JITTER * this.#modules.random.next();
      this.#after(periodMs * jitter, () => {
        this.#beatDue = true;
        this.#out.changed.up();
        beat();
      });
    };
    beat();
  }

  #stored(serial: number): void {
    this.#out.reports.stored(serial);
    this.#out.changed.up();
  }

  /** Applies one assignment message. After the last message of a version, passes the result to `onAssigned`. */
  #assign(diff: AssignmentDiff, more: boolean): void {
    const known = this.#building ?? this.#modules.assigned();
    const next = applyDiff(known, diff);
    if (next === undefined) {
      const found = `found version ${known.version}, the changes apply to ${diff.appliesTo}`;
      throw new ShoalError('OUT_OF_SEQUENCE', `assignments were missed: ${found}`);
    }
    if (changesDataPlane(diff)) this.#awaitedVersion = diff.version;
    this.#building = next;
    this.#complete ||= diff.complete;
    if (more) return;
    const complete = this.#complete;
    this.#building = undefined;
    this.#complete = false;
    this.#modules.onAssigned(next, complete);
  }

  /** A single timer: starting it again replaces the previous one. */
  #after(ms: number, fire: () => void): void {
    this.#cancelTimer();
    this.#cancelTimer = this.#modules.clock.timer(ms, fire);
  }
}

function notWelcomed(): ShoalError {
  return new ShoalError('DEADLINE_EXCEEDED', `the manager did not respond within ${WELCOME_MS_MAX} ms`);
}
