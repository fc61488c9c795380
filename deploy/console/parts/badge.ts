import type { State } from '../model/tones.ts';
import { type Content, html } from './html.ts';
import { icon } from './icon.ts';

/** A state, as colour, icon and word. */
export function Badge({ tone, text }: State): Content {
  return html`<span class="badge tone-${tone}">${icon(tone)}${text}</span>`;
}
