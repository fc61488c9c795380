import { h } from 'preact';
import { objectHref } from '../../model/address.ts';
import type { OwnProblem } from '../../model/service/summary.ts';
import type { TaskRow } from '../../model/service/tasks.ts';
import { Command } from '../../parts/command.ts';
import { type Content, html } from '../../parts/html.ts';
import { icon } from '../../parts/icon.ts';
import { Skeleton } from '../../parts/states.ts';
import { Time } from '../../parts/time.ts';
import { LogLines } from '../logs/lines.ts';
import { useLog } from '../logs/use-log.ts';

const LAST_LINES = 10;

/** A problem of a service with its cause, and with the last output of the task `failed`. */
export function Problem({
  problem,
  origin,
  failed,
}: OwnProblem & { readonly failed: TaskRow | undefined }): Content {
  const { Level, Summary, Cause, Next, Since, Name } = problem;
  const cause =
    origin?.Type === 'node'
      ? html`<a href=${objectHref('node', origin.Name)}>${origin.Summary}</a>`
      : origin?.Summary;
  return html`
    <section class="card service-problem tone-${Level}" aria-label="Problem">
      ${icon(Level)}
      <div class="column">
        <div>
          <div class="row"><h2>${Summary}</h2>${Since && html`<span class="muted small end">began ${h(Time, { at: Since })}</span>`}</div>
          <p>${Cause}</p>
          ${cause && html`<p class="muted">Because ${cause}.</p>`}
        </div>
        ${failed && h(LastOutput, { service: Name, task: failed })}
        ${h(Command, { text: Next })}
      </div>
    </section>`;
}

function LastOutput({ service, task }: { readonly service: string; readonly task: TaskRow }): Content {
  const { log, failure } = useLog({ names: [task.id], tail: LAST_LINES }, false);
  if (log === undefined)
    return failure ? html`<p class="muted">Its output is unknown: ${failure.message}</p>` : h(Skeleton, {});
  const label = `Last output of ${task.name}`;
  return html`
    <div class="service-output">
      <p class="row small muted">
        ${label}<a class="end" href=${objectHref('service', service, { tab: 'logs' })}>All logs</a>
      </p>
      ${log.lines.length > 0 ? h(LogLines, { label, lines: log.lines }) : html`<p>${log.warnings[0] ?? 'It has written nothing.'}</p>`}
    </div>`;
}
