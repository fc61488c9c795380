import { h } from 'preact';
import type { Prepared } from '#proto/api/client.ts';
import type { PlanView } from '#proto/api/plans.ts';
import { planLines } from '#proto/text/plans/plan-lines.ts';
import { request } from '../client/api.ts';
import { counted } from '../model/format.ts';
import { type Content, html } from './html.ts';
import { Notice } from './states.ts';

const LINES_MAX = 200;

/** Returns the forecast of the requests' effects, in the words of `shoal service plan`. `own` are effects that it cannot show. */
export async function planOf(
  requests: readonly Prepared[],
  signal: AbortSignal,
  own: readonly string[] = [],
): Promise<Content> {
  const Requests = requests.map(({ method, path, body }) => ({
    Method: method,
    Path: path,
    Body: body === undefined ? '' : JSON.stringify(body),
  }));
  const plan = (await request('POST /shoal/plan', { body: { Requests }, signal })) as PlanView;
  const isEmpty = plan.Objects.length + plan.Services.length === 0 && plan.Volumes === undefined;
  const forecast = isEmpty && own.length > 0 ? [] : planLines({ ...plan, Warnings: [] });
  return h(PlanLines, { lines: [...own, ...forecast], warnings: warningsOf(plan) });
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
}

export function PlanLines({ lines, warnings = [] }: PlanLinesProps): Content {
  const more = lines.length > LINES_MAX ? [`and ${counted(lines.length - LINES_MAX, 'more line')}`] : [];
  const items = [...lines.slice(0, LINES_MAX), ...more].map(
    (line) => html`<li class=${line.startsWith(' ') ? 'detail' : ''}>${line.trim()}</li>`,
  );
  return html`
    ${warnings.map((warning) => h(Notice, { tone: 'warning' }, warning))}
    <ul class="plan" tabindex="0" aria-label="Plan">${items}</ul>`;
}
