import { createHmac } from 'node:crypto';
import type { WebhookBody } from '#proto/api/alerts.ts';
import { projectOfName } from '#proto/types/access/owners.ts';
import type { ReceiverFormat, ReceiverSecret } from '#proto/types/alert.ts';
import type { Deployment } from '#proto/types/deployment.ts';
import { deriveId } from '#proto/types/ids.ts';
import { timestamp } from '../../../api/convert/time.ts';
import type { StoreView } from '../../../store/view.ts';
import { timeText } from '../../status/problems/context.ts';
import { type DueMessage, timeOf } from '../plan/audience.ts';
import { alertView } from '../view.ts';
import type { ReceiverCall } from './call.ts';

/** A message, apart from its format. */
export interface Message {
  /** The same for each attempt, also of another leader. */
  readonly id: string;
  readonly label: keyof typeof NTFY_STYLES;
  readonly title: string;
  readonly details: readonly string[];
  readonly body: WebhookBody;
}

const NTFY_STYLES = {
  ERROR: { priority: 'high', tags: 'rotating_light' },
  WARNING: { priority: 'default', tags: 'warning' },
  ENDED: { priority: 'low', tags: 'white_check_mark' },
  DEPLOYED: { priority: 'low', tags: 'rocket' },
  'NOT DEPLOYED': { priority: 'default', tags: 'x' },
  TEST: { priority: 'default', tags: 'bell' },
} as const;

const EFFECTS_SHOWN_MAX = 10;
/** ntfy turns a body of more than 4,096 bytes into an attachment. */
const NTFY_BYTES_MAX = 4_000;
/** Discord refuses a message of more than 2,000 characters. */
const DISCORD_CHARS_MAX = 1_900;
const ZERO_WIDTH_SPACE = '\u200b';

export function alertMessage({ cluster }: StoreView, receiver: string, due: DueMessage): Message {
  const { event } = due;
  const { endedAtMs: _endedAtMs, ...open } = due.alert;
  const alert = event === 'began' ? open : due.alert;
  const level = alert.level === 'error' ? 'ERROR' : 'WARNING';
  const label = event === 'began' ? level : 'ENDED';
  const title = `${label}: ${alert.summary}`;
  const { effects } = alert;
  const advice = [
    `cause: ${alert.cause}`,
    ...effects.slice(0, EFFECTS_SHOWN_MAX).map(({ summary }) => `effect: ${summary}`),
    ...(effects.length > EFFECTS_SHOWN_MAX ? ['more effects: shoal status'] : []),
    `next: ${alert.next}`,
  ];
  const since = `began: ${timeText(alert.beganAtMs)}`;
  const details = event === 'began' ? [...advice, since] : [since, `ended: ${timeText(timeOf(due))}`];
  const data = { Cluster: cluster?.id ?? '', Text: [title, ...details].join('\n'), Alert: alertView(alert) };
  const id = messageId(data.Cluster, receiver, alert.id, alert.beganAtMs, event);
  return {
    id,
    label,
    title,
    details,
    body: { type: `alert.${event}`, timestamp: timestamp(timeOf(due)), data },
  };
}

export function deploymentMessage(
  view: StoreView,
  receiver: string,
  { id, stack, number, spec, status, author }: Deployment,
): Message {
  const { result = 'failed', failure, endedAtMs = 0 } = status;
  const label = result === 'succeeded' ? 'DEPLOYED' : 'NOT DEPLOYED';
  const what =
    spec.restores === undefined
      ? `deployment ${number}`
      : `deployment ${number}, a rollback to ${spec.restores}`;
  const title = `${label}: stack ${stack}, ${what}: ${result}`;
  const lines = {
    cause: failure?.message,
    note: spec.message,
    commit: spec.gitCommit,
    author,
    ended: timeText(endedAtMs),
  };
  const details = Object.entries(lines).flatMap(([name, text]) => (text ? `${name}: ${text}` : []));
  const Deployment = {
    ...{ Stack: stack, Project: projectOfName(view, 'stack', stack), Deployment: number, Result: result },
    ...(author && { Author: author }),
    ...(failure && { Failure: failure.message }),
    ...(spec.message && { Message: spec.message }),
    ...(spec.gitCommit && { GitCommit: spec.gitCommit }),
    ...(spec.restores && { Restores: spec.restores }),
  };
  const data = { Cluster: view.cluster?.id ?? '', Text: [title, ...details].join('\n'), Deployment };
  return {
    id: messageId(data.Cluster, receiver, id),
    label,
    title,
    details,
    body: { type: 'deployment.ended', timestamp: timestamp(endedAtMs), data },
  };
}

export function testMessage({ cluster }: StoreView, receiver: string, nowMs: number): Message {
  const title = `TEST: receiver ${receiver} gets the alerts of this cluster`;
  const data = { Cluster: cluster?.id ?? '', Text: title };
  return {
    ...{ id: messageId(data.Cluster, receiver, nowMs), label: 'TEST', title },
    details: [`sent: ${timeText(nowMs)}`],
    body: { type: 'alert.test', timestamp: timestamp(nowMs), data },
  };
}

function messageId(...parts: readonly (string | number)[]): string {
  return `msg_${deriveId(parts.join(' '))}`;
}

export function heartbeatCall({ url }: ReceiverSecret): ReceiverCall {
  return { method: 'GET', url, headers: {} };
}

/** Returns the request that delivers a message. `nowMs` dates its signature. */
export function callOf(
  format: ReceiverFormat,
  secret: ReceiverSecret,
  message: Message,
  nowMs: number,
): ReceiverCall {
  if (format === 'heartbeat') return heartbeatCall(secret);
  const { headers, body } = ENCODERS[format](message);
  const { url, signingKey } = secret;
  const signature = signingKey !== undefined && signatureOf(signingKey, message.id, body, nowMs);
  return { method: 'POST', url, headers: { ...headers, 'webhook-id': message.id, ...signature }, body };
}

/** See https://www.standardwebhooks.com, "Signature scheme". */
function signatureOf(key: string, id: string, body: string, nowMs: number): Record<string, string> {
  const seconds = `${Math.floor(nowMs / 1_000)}`;
  const hmac = createHmac('sha256', Buffer.from(key, 'base64')).update(`${id}.${seconds}.${body}`);
  return { 'webhook-timestamp': seconds, 'webhook-signature': `v1,${hmac.digest('base64')}` };
}

type Encoder = (message: Message) => { readonly headers: Record<string, string>; readonly body: string };

const JSON_HEADERS = { 'content-type': 'application/json' };

const ENCODERS: Readonly<Record<Exclude<ReceiverFormat, 'heartbeat'>, Encoder>> = {
  json: ({ body }) => ({ headers: JSON_HEADERS, body: JSON.stringify(body) }),
  slack({ title, details }) {
    // Slack reads mentions and links between angle brackets even without `mrkdwn`.
    // Discord and Mattermost take this format, too, and notify the whole channel for a bare word.
    const lines = [title, ...details]
      .join('\n')
      .replace(/@(?=(everyone|here|channel|all)\b)/g, `@${ZERO_WIDTH_SPACE}`);
    const text = lines.replaceAll('&', '&amp;').replaceAll('<', '&lt;').replaceAll('>', '&gt;');
    const plain = { mrkdwn: false, unfurl_links: false, unfurl_media: false };
    return { headers: JSON_HEADERS, body: JSON.stringify({ text, ...plain }) };
  },
  discord({ title, details }) {
    // In a block of code, nothing is a link or a style.
    const text = [title, ...details]
      .join('\n')
      .replaceAll('`', `\`${ZERO_WIDTH_SPACE}`)
      .slice(0, DISCORD_CHARS_MAX)
      .toWellFormed();
    const message = { content: `\`\`\`\n${text}\n\`\`\``, allowed_mentions: { parse: [] } };
    return { headers: JSON_HEADERS, body: JSON.stringify(message) };
  },
  ntfy: ({ label, title, details }) => ({
    headers: { 'content-type': 'text/plain; charset=utf-8', title: headerText(title), ...NTFY_STYLES[label] },
    body: Buffer.from(details.join('\n')).subarray(0, NTFY_BYTES_MAX).toString(),
  }),
};

/** Encodes a text as in RFC 2047, unless it is printable ASCII that ntfy would not decode. */
function headerText(text: string): string {
  return /[^ -~]|=\?/.test(text) ? `=?UTF-8?B?${Buffer.from(text).toString('base64')}?=` : text;
}
