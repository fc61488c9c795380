import type { CallFailure, CallReceiver, ReceiverCall } from '#manager/observe/alerts/delivery/call.ts';
import { keepAlerts } from '#manager/observe/alerts/keeper.ts';
import type { ListedAlertView, WebhookBody } from '#proto/api/alerts.ts';
import { assert } from '#proto/base/assert.ts';
import { nullLog } from '#proto/base/log.ts';
import { seededRandom } from '#proto/base/random.ts';
import type { NodeState } from '#proto/types/states.ts';
import { justMeasured } from '#test/support/requests.ts';
import { ApiLab, node } from '../../api/lab.ts';

/** The API and the leader's alerts on a virtual clock. Receivers are functions; the host of an address is its name. */
export class AlertLab implements AsyncDisposable {
  readonly api: ApiLab;
  /** The calls that receivers have accepted. */
  readonly accepted: ReceiverCall[] = [];
  readonly attempts: ReceiverCall[] = [];
  answer: CallReceiver = () => Promise.resolve(undefined);
  /** Whether all services fail their requests. A new leader learns that after 55 seconds. */
  hasErrors = false;
  #term = new AbortController();
  #running: Promise<void> = Promise.resolve();

  readonly #callReceiver: CallReceiver = async (call, signal) => {
    this.attempts.push(call);
    const failure = await this.answer(call, signal);
    if (failure === undefined) this.accepted.push(call);
    return failure;
  };

  private constructor(api: ApiLab) {
    this.api = api;
  }

  static async open(): Promise<AlertLab> {
    const callReceiver: CallReceiver = (call, signal) => lab.#callReceiver(call, signal);
    const lab: AlertLab = new AlertLab(await ApiLab.open({ callReceiver }));
    lab.#lead(0);
    return lab;
  }

  /** Replaces the leader by one that knows only the store. */
  async failOver(): Promise<void> {
    await this.#stop();
    this.#lead(55_000);
  }

  pass(seconds: number): Promise<void> {
    return this.api.opened.clock.advance(seconds * 1_000);
  }

  setNode(name: string, state: NodeState): Promise<void> {
    return this.api.write(node(name, { status: { state } }));
  }

  async add(Name: string, more: object = {}): Promise<unknown> {
    const receiver = { Name, URL: `https://${Name}/hidden-path`, ...more };
    const { status, body } = await this.api.call('POST', '/shoal/alert-receivers', receiver);
    assert(status === 201, JSON.stringify(body));
    return body;
  }

  async alerts(): Promise<ListedAlertView[]> {
    return (await this.api.get('/shoal/alerts')).body as ListedAlertView[];
  }

  /** Returns the messages that a receiver has accepted, such as `began w1`. */
  got(name: string): string[] {
    return this.accepted.filter((call) => isFor(name, call)).map(lineOf);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#stop();
    await this.api[Symbol.asyncDispose]();
  }

  #lead(blindMs: number): void {
    const { store, clock } = this.api.opened;
    const knownFromMs = clock.monotonicMs() + blindMs;
    const recentOf = () =>
      this.hasErrors && clock.monotonicMs() >= knownFromMs ? justMeasured(20, 10) : undefined;
    const modules = { store, clock, random: seededRandom(1), log: nullLog, requests: { recentOf } };
    this.#term = new AbortController();
    this.#running = keepAlerts({ ...modules, callReceiver: this.#callReceiver }, this.#term.signal);
  }

  async #stop(): Promise<void> {
    this.#term.abort(new Error('another manager leads'));
    await this.#running;
  }
}

export function isFor(name: string, { url }: ReceiverCall): boolean {
  return new URL(url).hostname === name;
}

export function lineOf({ body = '' }: ReceiverCall): string {
  if (body === '') return 'call';
  const { type, data } = JSON.parse(body) as WebhookBody;
  return [type.slice('alert.'.length), data.Alert?.Name ?? []].flat().join(' ');
}

export function failure(isRefusal = false): Promise<CallFailure> {
  return Promise.resolve({ error: isRefusal ? 'it answered 400' : 'it answered 500', isRefusal });
}

export function hanging(signal: AbortSignal): Promise<never> {
  return new Promise((_resolve, reject) =>
    signal.addEventListener('abort', () => reject(new Error('aborted'))),
  );
}
