import { h } from 'preact';
import type { Prepared } from '#proto/api/client.ts';
import type { PlanView } from '#proto/api/plans.ts';
import { planLines } from '#proto/text/plans/plan-lines.ts';
import { request } from '../client/api.ts';
import { counted, measuredText } from '../model/format.ts';
import { noticesOf } from '../model/notices.ts';
import { type Content, html } from './html.ts';
import { Notice } from './states.ts';

const LINES_MAX = 200;

interface PlanTexts {
  /** Effects that the forecast cannot show. */
  readonly own?: readonly string[];
  /** What users notice, if the forecast does not know. */
  readonly notice?: string | undefined;
}

export async function forecastOf(requests: readonly Prepared[], signal: AbortSignal): Promise<PlanView> {
  const Requests = requests.map(({ method, path, body }) => ({
    Method: method,
    Path: path,
    Body: body === undefined ? '' : JSON.stringify(body),
  }));
  return (await request('POST /shoal/plan', { body: { Requests }, signal })) as PlanView;
}

export async function planOf(
  requests: readonly Prepared[],
  signal: AbortSignal,
  texts?: PlanTexts,
): Promise<Content> {
  return shownPlan(await forecastOf(requests, signal), texts);
}

/** Returns what users notice of a forecast, and folded below it all of it, in the words of `shoal service plan`. */
export function shownPlan(plan: PlanView, { own = [], notice }: PlanTexts = {}): Content {
  const notices = [...(notice === undefined ? noticesOf(plan) : [notice]), ...own];
  return h(PlanLines, {
    notices,
    lines: planLines({ ...plan, Warnings: [] }, (bytes, at) => measuredText(bytes, at, Date.now())),
    warnings: warningsOf(plan),
  });
}

/** Includes those that the requests would be answered with, as of an image that no registry has. */
function warningsOf({ Replies, Warnings = [] }: PlanView): string[] {
  const ofReply = (text: string): readonly string[] =>
    (JSON.parse(text || '{}') as { readonly Warnings?: readonly string[] | null }).Warnings ?? [];
  return [...Warnings, ...Replies.flatMap(ofReply)];
}

interface PlanLinesProps {
  /** A line that begins with a space belongs to the one above. */
  readonly lines: readonly string[];
  readonly warnings?: readonly string[];
  /** What users notice. With these, the lines are folded. */
  readonly notices?: readonly string[];
}

export function PlanLines({ lines, warnings = [], notices }: PlanLinesProps): Content {
  const more = lines.length > LINES_MAX ? [`and ${counted(lines.length - LINES_MAX, 'more line')}`] : [];
  const items = [...lines.slice(0, LINES_MAX), ...more].map(
    (line) => html`<li class=${line.startsWith(' ') ? 'detail' : ''}>${line.trim()}</li>`,
  );
  const list = html`<ul class="plan" tabindex="0" aria-label="Plan">${items}</ul>`;
  return html`
    ${notices?.map((notice, at) => html`<p class=${at === 0 ? 'plan-lead' : ''}>${notice}</p>`)}
    ${warnings.map((warning) => h(Notice, { tone: 'warning' }, warning))}
    ${notices ? html`<details><summary class="muted">Each step</summary>${list}</details>` : list}`;
}
