import type { Tone } from '../model/tones.ts';
import { type Content, html } from './html.ts';

interface MeterProps {
  /** For screen readers. Show the figures as text beside the meter. */
  readonly label: string;
  readonly value: number;
  readonly max: number;
  /** By default that of a resource: a warning from 80 %, an error from 95 %. */
  readonly tone?: Tone;
}

export function Meter({ label, value, max, tone }: MeterProps): Content {
  const percent = max > 0 ? Math.min(100, (100 * value) / max) : 0;
  const shown = tone ?? (percent >= 95 ? 'error' : percent >= 80 ? 'warning' : 'busy');
  return html`
    <div class="meter tone-${shown}" role="meter" aria-label=${label} aria-valuenow=${Math.round(percent)}>
      <i style=${{ width: `${percent}%` }} />
    </div>`;
}
