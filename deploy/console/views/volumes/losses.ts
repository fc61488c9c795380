import { h } from 'preact';
import { prepared } from '#proto/api/client.ts';
import type { LossView, VolumeView } from '#proto/api/volumes.ts';
import { lossCauseText, lostWritesText } from '#proto/text/losses.ts';
import { send } from '../../client/api.ts';
import type { Action } from '../../parts/action.ts';
import { ActionButton } from '../../parts/action.ts';
import { type Content, html } from '../../parts/html.ts';
import { PlanLines } from '../../parts/plan.ts';
import { Notice } from '../../parts/states.ts';

export function lossNotices({ Name, Losses }: VolumeView, project: string): Content {
  return Losses.map((loss) => {
    const restore = `shoal volume restore ${Name} --from-aside --loss ${loss.ID}`;
    const ways = html`<span><code>${restore}</code> makes it the data again. With <code>--as NAME</code>, it becomes a second volume.</span>`;
    const action = (): Action => acknowledgeAction(Name, loss);
    const content = html`
      <div class="column">
        <span>This volume may lack ${lostWritesText(loss)}: ${lossCauseText(loss)}.</span>
        ${loss.Path && ways}
        <div>${h(ActionButton, { right: 'deploy', project, label: 'Acknowledge', icon: 'done', action })}</div>
      </div>`;
    return h(Notice, { tone: 'warning' }, content);
  });
}

function acknowledgeAction(name: string, { ID }: LossView): Action {
  const change = prepared('POST /shoal/volumes/{name}/acknowledge', { name, query: { loss: String(ID) } });
  return {
    title: `Acknowledge the lost writes of ${name}`,
    confirm: 'Acknowledge',
    initial: {},
    command: () => `shoal volume acknowledge ${name} --loss ${ID}`,
    plan: () =>
      h(PlanLines, {
        lines: ['The problem and its alert end. The old data stays, and may then be removed.'],
      }),
    run: () => send(change).then(() => 'The loss is acknowledged.'),
  };
}
