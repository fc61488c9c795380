import { type CertificateStatus, certificateStatus } from '#manager/control/certificates/status.ts';
import { keepCertificates } from '#manager/ingress/certificates/keeper.ts';
import type { Change } from '#manager/store/changes.ts';
import type { Store } from '#manager/store/view.ts';
import { type Clock, sleepOn, systemClock } from '#proto/base/clock.ts';
import { nullLog } from '#proto/base/log.ts';
import { systemRandom } from '#proto/base/random.ts';
import { httpSender } from '#proto/http/outgoing/send.ts';
import type { NodeId, SecretOrConfigId, ServiceId } from '#proto/types/ids.ts';
import type { HostCertificate, Issued } from '#proto/types/ingress/certificate.ts';
import type { LabelMap } from '#proto/types/specs.ts';
import { openTestStoreWith, type TestStore } from '#test/support/local-log.ts';
import { waitFor } from '#test/support/wait-for.ts';
import { clusterRow } from '../../leader/rows.ts';

/** Real time, for real servers, which a test can also move ahead. */
class SkippingClock implements Clock {
  /** The duration of each sleep so far. */
  readonly sleeps: number[] = [];
  #skippedMs = 0;
  readonly #timers = new Set<() => void>();

  monotonicMs(): number {
    return systemClock.monotonicMs() + this.#skippedMs;
  }

  wallMs(): number {
    return systemClock.wallMs() + this.#skippedMs;
  }

  sleep(ms: number, signal?: AbortSignal): Promise<void> {
    this.sleeps.push(ms);
    return sleepOn(this, ms, signal);
  }

  timer(ms: number, fire: () => void): () => void {
    const cancel = (): void => {
      cancelReal();
      this.#timers.delete(fireOnce);
    };
    const fireOnce = (): void => {
      cancel();
      fire();
    };
    const cancelReal = systemClock.timer(ms, fireOnce);
    this.#timers.add(fireOnce);
    return cancel;
  }

  /** Moves the time ahead, and fires all timers: those of the keeper only make it check again. */
  skip(ms: number): void {
    this.#skippedMs += Math.max(0, Math.ceil(ms));
    for (const fire of [...this.#timers]) fire();
  }
}

/** A store on which leaders keep certificates, one after the other. */
export class CertificateLab implements AsyncDisposable {
  readonly clock = new SkippingClock();
  readonly appliedVersions = new Map<NodeId, number>();
  readonly opened: TestStore;
  readonly store: TestStore['store'];
  #term = new AbortController();
  #running: Promise<void> = Promise.resolve();

  static async open(swarmLabels: LabelMap = {}, ...changes: Change[]): Promise<CertificateLab> {
    return new CertificateLab(await openTestStoreWith([swarm(swarmLabels), ...changes]));
  }

  private constructor(opened: TestStore) {
    this.opened = opened;
    this.store = opened.store;
  }

  /** Ends the present leader and starts the next, which writes through `update`. */
  async lead(update: Store['update'] = (change) => this.store.update(change)): Promise<void> {
    await this.stepDown();
    this.#term = new AbortController();
    const store = {
      update,
      view: () => this.store.view(),
      subscribe: this.store.subscribe.bind(this.store),
      readBarrier: () => this.store.readBarrier(),
    };
    const { clock, appliedVersions } = this;
    this.#running = keepCertificates(
      { store, clock, appliedVersions, random: systemRandom, log: nullLog, sendHttp: httpSender() },
      this.#term.signal,
    );
  }

  /** Aborts the leader's work at once, and resolves when it has ended. */
  stepDown(): Promise<void> {
    this.#term.abort();
    return this.#running;
  }

  async write(...changes: Change[]): Promise<void> {
    await this.store.update({ changes });
  }

  row(host: string): HostCertificate | undefined {
    return this.store.view().certificates.get(host);
  }

  status(host: string): CertificateStatus | undefined {
    return certificateStatus(this.store.view(), host, this.clock.wallMs());
  }

  /** Waits until the host has a valid certificate from the wanted source, other than `before`. */
  valid(host: string, before?: Issued): Promise<Issued> {
    return waitFor(`${host} has a new certificate`, () => {
      const [status, issued] = [this.status(host), this.row(host)?.issued];
      if (status?.state !== 'valid' || issued?.chain === before?.chain)
        throw new Error(JSON.stringify(status));
      return issued;
    });
  }

  /** Waits until the status of the host has a message that matches. */
  says(host: string, message: RegExp): Promise<CertificateStatus> {
    return waitFor(`the status of ${host} matches ${message}`, () => {
      const status = this.status(host);
      if (!message.test(status?.message ?? '')) throw new Error(JSON.stringify(status));
      return status;
    });
  }

  skipTo(atMs: number | undefined): void {
    this.clock.skip((atMs ?? 0) - this.clock.wallMs());
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stepDown();
    await this.opened[Symbol.asyncDispose]();
  }
}

export function swarm(labels: LabelMap): Change {
  const row = clusterRow();
  return { kind: 'putCluster', cluster: { ...row, spec: { ...row.spec, labels } } };
}

/** Returns a service whose labels are `shoal.http.KEY` for each key of `route`. */
export function routed(name: string, route: LabelMap): Extract<Change, { kind: 'putService' }> {
  const labels = Object.fromEntries(
    Object.entries(route).map(([key, value]) => [`shoal.http.${key}`, value]),
  );
  const task = { container: { image: 'image' } };
  const spec = { name, labels, mode: { kind: 'replicated', replicas: 0 } as const, task };
  return { kind: 'putService', service: { id: name as ServiceId, spec } };
}

export function removed(name: string): Change {
  return { kind: 'delete', table: 'service', id: name };
}

export function secret(name: string, text: string, id = name): Change {
  return {
    kind: 'putSecret',
    secret: { id: id as SecretOrConfigId, spec: { name, data: Buffer.from(text) } },
  };
}

export function config(name: string, text: string, id = name): Change {
  return {
    kind: 'putConfig',
    config: { id: id as SecretOrConfigId, spec: { name, data: Buffer.from(text) } },
  };
}
