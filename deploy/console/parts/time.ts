import { Cell, useCell } from '../client/cell.ts';
import { relativeText } from '../model/format.ts';
import { type Content, html } from './html.ts';

const TICK_MS = 5_000;
const ticks = new Cell(0);
setInterval(() => ticks.set(ticks.value + 1), TICK_MS);

/** A time as `5 min ago`, which stays current. `at` is a time of the API, or milliseconds since 1970. */
export function Time({ at }: { readonly at: string | number | undefined }): Content {
  useCell(ticks);
  const date = new Date(at ?? Number.NaN);
  if (Number.isNaN(date.getTime())) return html`<span class="muted">–</span>`;
  const text = relativeText(date.getTime(), Date.now());
  return html`<time datetime=${date.toISOString()} title=${date.toString()}>${text}</time>`;
}
