import { hostAddress } from '#deploy/local/lan.ts';
import type { AlertView } from '#proto/api/alerts.ts';
import type { ProblemKind } from '#proto/types/problem.ts';
import type { E2eCluster } from '#test/support/e2e/e2e-cluster.ts';
import { WebhookReceiver } from '#test/support/servers/webhook-receiver.ts';
import { waitFor } from '#test/support/wait-for.ts';
import { ALERT_MS_MAX } from './plan.ts';

/** What a fault must raise if it lasts: an alert of one of these kinds, or the end of the heartbeat. */
export type Raises = readonly ProblemKind[] | 'no heartbeat';

/** A fault that has happened. Times are those of `performance.now()`. */
export interface PastFault {
  readonly raises: Raises | undefined;
  /** The nodes or services that may get an alert. `raises` is about the first. */
  readonly subjects: readonly string[];
  readonly beganMs: number;
  readonly endedMs: number;
}

/** The alert of a node that has had several within minutes ends after 5 minutes. */
const END_MS_MAX = 6 * 60_000;
/** A call that began before the managers were lost arrives within this time. */
const LAST_CALL_MS_MAX = 2_000;

type Message = AlertView & { readonly atMs: number };

/** Receives the cluster's alerts and its heartbeat, and checks them against the faults. */
export class AlertWatch implements AsyncDisposable {
  readonly #cluster: E2eCluster;
  readonly #receiver: WebhookReceiver;
  /** The number of beginnings that earlier checks have covered. */
  #checked = 0;
  #required = 0;

  private constructor(cluster: E2eCluster, receiver: WebhookReceiver) {
    this.#cluster = cluster;
    this.#receiver = receiver;
  }

  static async open(cluster: E2eCluster): Promise<AlertWatch> {
    await using stack = new AsyncDisposableStack();
    const receiver = stack.use(await WebhookReceiver.listen(hostAddress(cluster.lan)));
    await cluster.shoal('m1', ['alert', 'add', 'chaos', receiver.urlOf('/alerts')]);
    await cluster.shoal('m1', ['alert', 'add', 'monitor', receiver.urlOf('/heartbeat'), '--every', '5s']);
    stack.move();
    return new AlertWatch(cluster, receiver);
  }

  get summary(): string {
    return `${this.#checked} alerts; ${this.#required} faults lasted long enough to require one, or the end of the heartbeat`;
  }

  /** Throws if an alert has begun since the last check. */
  checkQuiet(): void {
    const [first] = this.#newAlerts();
    if (first !== undefined) throw new Error(`an alert without a fault: ${textOf(first)}`);
  }

  /** Checks the alerts since the last check, and waits for their ends. Returns what the fault has raised. */
  async check(fault: PastFault): Promise<string> {
    const isRequired =
      fault.raises !== undefined && Math.round(fault.endedMs - fault.beganMs) >= ALERT_MS_MAX;
    if (isRequired) this.#requireRaised(fault);
    this.#required += Number(isRequired);
    await this.#removeLostNodes();
    await waitFor('every alert has ended', () => this.#checkEnded(), END_MS_MAX);
    await waitFor(
      'the heartbeat goes on',
      () => this.#beatsBetween(fault.endedMs, Infinity) > 0,
      ALERT_MS_MAX,
    );
    const alerts = this.#newAlerts();
    this.#checked += alerts.length;
    for (const alert of alerts.filter(isOfFault)) {
      if (!fault.subjects.includes(alert.Name)) throw new Error(`an alert without a fault: ${textOf(alert)}`);
      if (alerts.filter(({ Key }) => Key === alert.Key).length > 1)
        throw new Error(`an alert was raised twice: ${textOf(alert)}`);
    }
    const raised = alerts.map(
      ({ Kind, Name, atMs }) => `${Kind} ${Name} after ${Math.round((atMs - fault.beganMs) / 1_000)} s`,
    );
    return raised.join(', ') || 'no alert';
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#receiver[Symbol.asyncDispose]();
  }

  #requireRaised({ raises = [], subjects: [subject], beganMs, endedMs }: PastFault): void {
    if (raises === 'no heartbeat') {
      if (this.#beatsBetween(beganMs + LAST_CALL_MS_MAX, endedMs) === 0) return;
      throw new Error('the heartbeat went on without a leader');
    }
    const alerts = this.#newAlerts().filter(({ atMs }) => atMs - beganMs <= ALERT_MS_MAX);
    if (!alerts.some(({ Kind, Name }) => Name === subject && raises.includes(Kind)))
      throw new Error(
        `expected ${raises.join(' or ')} of ${subject} in time, found: ${alerts.map(textOf).join('; ') || 'no alert'}`,
      );
  }

  /** The old entry of a reinstalled worker is down until an operator removes it. */
  async #removeLostNodes(): Promise<void> {
    for (const line of await this.#cluster.lines('m1', 'node', 'ls', '--format', '{{.ID}} {{.Status}}')) {
      const [id = '', status] = line.split(' ');
      if (status === 'Down') await this.#cluster.docker('m1', 'node', 'rm', id);
    }
  }

  #checkEnded(): true {
    const ended = this.#messages('alert.ended');
    for (const alert of this.#newAlerts().filter(isOfFault)) {
      const ends = ended.filter(({ ID, BeganAt }) => ID === alert.ID && BeganAt === alert.BeganAt).length;
      if (ends !== 1) throw new Error(`${ends} ends of ${textOf(alert)}`);
    }
    return true;
  }

  #newAlerts(): Message[] {
    return this.#messages('alert.began').slice(this.#checked);
  }

  #messages(wanted: string): Message[] {
    return this.#receiver
      .messagesTo('/alerts')
      .flatMap(({ type, data, atMs }) => (type === wanted && data.Alert ? { ...data.Alert, atMs } : []));
  }

  #beatsBetween(fromMs: number, toMs: number): number {
    return this.#receiver.callsTo('/heartbeat').filter(({ atMs }) => atMs > fromMs && atMs < toMs).length;
  }
}

/** A fault may make the round's move fail. That is a problem of its own, which lasts until the next move. */
function isOfFault({ Kind }: Message): boolean {
  return Kind !== 'move-failed' && Kind !== 'standby-failing';
}

function textOf({ Summary, Cause }: Message): string {
  return `${Summary} (${Cause})`;
}
