import { h } from 'preact';
import { useState } from 'preact/hooks';
import type { ProblemView } from '#proto/api/observing.ts';
import { troubleshootingLink } from '#proto/text/troubleshooting.ts';
import { counted } from '../../model/format.ts';
import { remediesOf } from '../../model/overview/remedies.ts';
import { problemHref } from '../../model/overview/summary.ts';
import { Button } from '../../parts/button.ts';
import { Card } from '../../parts/card.ts';
import { Command } from '../../parts/command.ts';
import { type Content, html } from '../../parts/html.ts';
import { icon } from '../../parts/icon.ts';
import { Time } from '../../parts/time.ts';
import { remedyButtons } from './remedies.ts';

const SHOWN_AT_FIRST = 5;
const SHOWN_PER_CLICK = 50;
const EFFECTS_MAX = 4;

/** What is wrong now, the worst first, each with its cause, its effects, its remedies and the next command. */
export function Problems({ problems }: { readonly problems: readonly ProblemView[] }): Content {
  const [shown, setShown] = useState(SHOWN_AT_FIRST);
  const label = `Show ${Math.min(SHOWN_PER_CLICK, problems.length - shown)} more`;
  const more =
    problems.length > shown && h(Button, { label, onClick: () => setShown(shown + SHOWN_PER_CLICK) });
  const list = html`<ul class="divided">${problems.slice(0, shown).map(problemItem)}</ul>`;
  return h(Card, { title: 'What is wrong now', actions: more, isFlush: true }, list);
}

function problemItem(problem: ProblemView): Content {
  const { Key, Kind, Level, Summary, Cause, Next, Since, Effects } = problem;
  const effects = Effects.slice(0, EFFECTS_MAX).map(
    (effect) => html`<dd><a href=${problemHref(effect)} title=${effect.Cause}>${effect.Summary}</a></dd>`,
  );
  const remedies = remediesOf(problem);
  const [buttons, command] = [remedyButtons(remedies), h(Command, { text: Next })];
  // A recovery gives up writes, so the way without loss comes first.
  const steps = remedies.some(({ kind }) => kind === 'recover') ? [command, buttons] : [buttons, command];
  return html`
    <li key=${Key} class="problem tone-${Level}">
      ${icon(Level)}
      <div>
        <div class="row">
          <a class="problem-summary" href=${problemHref(problem)}><span class="unseen">${Level}: </span>${Summary}</a>
          ${Since && html`<span class="muted small">${h(Time, { at: Since })}</span>`}
        </div>
        <dl>
          <dt>Cause</dt><dd>${Cause}</dd>
          ${effects.length > 0 && html`<dt>Effects</dt>${effects}`}
          ${Effects.length > EFFECTS_MAX && html`<dd>and ${counted(Effects.length - EFFECTS_MAX, 'other')}</dd>`}
          <dt>Help</dt><dd><a href="/assets/${troubleshootingLink(Kind)}" target="_blank">Troubleshooting: ${Kind}</a></dd>
        </dl>
      </div>
      <div class="problem-next">${steps}</div>
    </li>`;
}
