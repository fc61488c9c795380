import type { Clock } from '#proto/base/clock.ts';
import { invalid, ShoalError } from '#proto/base/errors.ts';
import type { Random } from '#proto/base/random.ts';
import type { AlertReceiver, AlertSilence, ReceiverFormat } from '#proto/types/alert.ts';
import { newId } from '#proto/types/ids.ts';
import type { Stored } from '#proto/types/objects.ts';
import type { ProblemLevel } from '#proto/types/problem.ts';
import { findProject } from '../../access/projects/projects.ts';
import { retryOutOfSequence } from '../../store/retry.ts';
import type { Store, StoreView } from '../../store/view.ts';
import { failureRecord } from './delivery/records.ts';

export interface AlertSettingsModules {
  readonly store: Pick<Store, 'view' | 'update'>;
  readonly clock: Pick<Clock, 'wallMs'>;
  readonly random: Random;
}

export interface ReceiverRequest {
  readonly name?: string;
  readonly url?: string;
  /** Guessed from the address if it is absent. */
  readonly format?: ReceiverFormat;
  readonly projects?: readonly string[];
  readonly level?: ProblemLevel;
  readonly intervalSeconds?: number;
  readonly getsDeployments?: boolean;
}

export interface SilenceRequest extends Pick<AlertSilence, 'name' | 'project' | 'kind'> {
  readonly seconds?: number;
  readonly comment?: string;
}

const RECEIVER_NAME = /^[a-z0-9][\w.-]{0,62}$/i;
const RECEIVERS_MAX = 50;
const URL_CHARS_MAX = 2_000;
const SIGNING_KEY_BYTES = 32;
const INTERVAL_SECONDS = { min: 5, usual: 60, max: 86_400 };
const SILENCES_MAX = 100;
const SILENCE_DAYS_MAX = 30;
const TEXT_CHARS_MAX = 255;
const SILENCE_ID_CHARS = 12;

/** Adds and removes the receivers and silences of alerts. No error repeats a text that may be an address. */
export class AlertSettings {
  readonly #modules: AlertSettingsModules;

  constructor(modules: AlertSettingsModules) {
    this.#modules = modules;
  }

  addReceiver(request: ReceiverRequest): Promise<AlertReceiver> {
    const { store, random } = this.#modules;
    return retryOutOfSequence(async () => {
      const alertReceiver = newReceiver(store.view(), request, random);
      const { id } = alertReceiver;
      await store.update({
        expects: [{ table: 'alertReceiver', id, version: 0 }],
        changes: [{ kind: 'putAlertReceiver', alertReceiver }],
      });
      return findReceiver(store.view(), id);
    });
  }

  async removeReceiver(name: string): Promise<void> {
    const { store } = this.#modules;
    const { id } = findReceiver(store.view(), name);
    await store.update({ changes: [{ kind: 'delete', table: 'alertReceiver', id }] });
  }

  /** Ends the failure of a receiver that has accepted a test. */
  markWorking(receiver: AlertReceiver): Promise<void> {
    const { store } = this.#modules;
    return retryOutOfSequence(async () => {
      const update = failureRecord(store.view(), receiver, undefined);
      if (update !== undefined) await store.update(update);
    });
  }

  async addSilence(request: SilenceRequest, author: string): Promise<Omit<AlertSilence, keyof Stored>> {
    const { store, clock, random } = this.#modules;
    checkSilence(store.view(), request);
    const { seconds = 0, comment = '', ...matchers } = request;
    const id = newId(random).slice(-SILENCE_ID_CHARS);
    const alertSilence = {
      id,
      ...matchers,
      untilMs: Math.floor(clock.wallMs()) + seconds * 1_000,
      author,
      comment,
    };
    await store.update({ changes: [{ kind: 'putAlertSilence', alertSilence }] });
    return alertSilence;
  }

  async removeSilence(id: string): Promise<void> {
    const { store } = this.#modules;
    if (store.view().alertSilences.get(id) === undefined)
      throw new ShoalError('NOT_FOUND', `silence ${id} not found: "shoal alert silences" lists them`);
    await store.update({ changes: [{ kind: 'delete', table: 'alertSilence', id }] });
  }
}

/** Throws NOT_FOUND. */
export function findReceiver({ alertReceivers }: StoreView, name: string): AlertReceiver {
  const receiver = alertReceivers.get(name);
  if (receiver !== undefined) return receiver;
  throw new ShoalError('NOT_FOUND', `receiver ${name} not found: "shoal alert receivers" lists them`);
}

function newReceiver(
  view: StoreView,
  request: ReceiverRequest,
  random: Random,
): Omit<AlertReceiver, keyof Stored> {
  const { name: id = '', level = 'warning' } = request;
  checkNewName(view, id);
  const url = parseAddress(id, request.url ?? '');
  const format = request.format ?? (request.intervalSeconds === undefined ? formatOf(url) : 'heartbeat');
  const projects = [...new Set(request.projects)].map((project) => findProject(view, project).id).sort();
  const signed = format === 'json' && {
    signingKey: Buffer.from(random.bytes(SIGNING_KEY_BYTES)).toString('base64'),
  };
  const deployments = request.getsDeployments && { deployments: { version: view.version + 1, id: '' } };
  const receiver = { id, format, secret: { url: url.href, ...signed }, projects, level, ...deployments };
  if (format === 'heartbeat') return { ...receiver, intervalMs: intervalMsOf(id, request) };
  if (request.intervalSeconds === undefined) return receiver;
  throw invalid(`receiver ${id} has the format ${format}: only a heartbeat takes an interval`);
}

function checkNewName({ alertReceivers }: StoreView, name: string): void {
  if (!RECEIVER_NAME.test(name))
    throw invalid('invalid name of a receiver: expected at most 63 letters, digits, "-", "_" and "."');
  if (alertReceivers.get(name) !== undefined)
    throw new ShoalError(
      'CONFLICT',
      `receiver ${name} already exists: remove it with "shoal alert rm ${name}"`,
    );
  if (alertReceivers.size >= RECEIVERS_MAX)
    throw invalid(`a cluster can have ${RECEIVERS_MAX} receivers: remove one`);
}

function parseAddress(name: string, text: string): URL {
  const url = text.length <= URL_CHARS_MAX ? URL.parse(text) : null;
  if (url?.protocol === 'http:' || url?.protocol === 'https:') return url;
  throw invalid(
    `invalid address of receiver ${name}: expected https://… or http://…, with at most ${URL_CHARS_MAX} characters`,
  );
}

/** The heartbeats are those of Healthchecks.io and of Uptime Kuma. */
function formatOf({ hostname, pathname }: URL): ReceiverFormat {
  if (hostname === 'hooks.slack.com') return 'slack';
  if (/(^|\.)discord(app)?\.com$/.test(hostname)) return pathname.endsWith('/slack') ? 'slack' : 'discord';
  if (hostname.startsWith('ntfy.')) return 'ntfy';
  return hostname === 'hc-ping.com' || pathname.startsWith('/api/push/') ? 'heartbeat' : 'json';
}

function intervalMsOf(name: string, request: ReceiverRequest): number {
  const { min, usual, max } = INTERVAL_SECONDS;
  const { intervalSeconds: seconds = usual, projects, level } = request;
  if (projects !== undefined || level !== undefined || request.getsDeployments)
    throw invalid(
      `receiver ${name} is a heartbeat, which gets no alerts: it takes neither projects nor a level, and gets no deployments`,
    );
  if (seconds >= min && seconds <= max) return seconds * 1_000;
  throw invalid(
    `invalid interval of receiver ${name}: expected ${min} seconds to a day, found ${seconds} seconds`,
  );
}

function checkSilence(
  view: StoreView,
  { name = '', project, seconds = 0, comment = '' }: SilenceRequest,
): void {
  if (seconds < 1 || seconds > SILENCE_DAYS_MAX * 86_400)
    throw invalid(
      `invalid length of a silence: expected a second to ${SILENCE_DAYS_MAX} days, found ${seconds} seconds`,
    );
  if (Math.max(name.length, comment.length) > TEXT_CHARS_MAX)
    throw invalid(`the name and the comment of a silence can have ${TEXT_CHARS_MAX} characters each`);
  if (project !== undefined) findProject(view, project);
  if (view.alertSilences.size >= SILENCES_MAX)
    throw invalid(`a cluster can have ${SILENCES_MAX} silences: end one with "shoal alert unsilence"`);
}
