import { h } from 'preact';
import type { SizeView } from '#proto/api/volumes.ts';
import { bytesText } from '../model/format.ts';
import { type Content, html } from './html.ts';
import { Time } from './time.ts';

/** Returns a size with its age, since nodes measure seldom; undefined if it is unknown. */
export function measuredSize({ SizeBytes, MeasuredAt }: SizeView): Content {
  const age =
    MeasuredAt && html` <span class="muted small nowrap">measured ${h(Time, { at: MeasuredAt })}</span>`;
  return SizeBytes === undefined ? undefined : [bytesText(SizeBytes), age];
}
