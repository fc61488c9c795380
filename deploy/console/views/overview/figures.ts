import { h } from 'preact';
import type { ClusterLoadView, StatusView } from '#proto/api/observing.ts';
import { bytesText, counted, numberText } from '../../model/format.ts';
import { capacityOf, type Use } from '../../model/overview/summary.ts';
import { type Content, html } from '../../parts/html.ts';
import { Meter } from '../../parts/meter.ts';

interface FiguresProps {
  readonly status: StatusView;
  readonly load: ClusterLoadView | undefined;
}

/** The size of the cluster, and how much of its capacity is used. */
export function Figures({ status: { Nodes, Services }, load }: FiguresProps): Content {
  const capacity = load && capacityOf(load);
  const ready = Nodes.filter(({ State }) => State === 'ready').length;
  const managers = Nodes.filter(({ Role }) => Role !== 'worker').length;
  const running = Services.reduce((sum, { RunningTasks }) => sum + RunningTasks, 0);
  const failed = capacity && `${numberText(100 * capacity.errorShare)} % server errors`;
  return html`
    <section class="figures" aria-label="Capacity">
      ${figure('Nodes', numberText(ready), `of ${numberText(Nodes.length)} up`, counted(managers, 'manager'))}
      ${figure('Tasks', numberText(running), 'running', `in ${counted(Services.length, 'service')}`)}
      ${figure('Requests', capacity ? numberText(capacity.requestsPerSecond) : '–', 'a second', failed)}
      ${resource(
        'Processors',
        capacity?.cores,
        (cores) => counted(cores, 'core'),
        ({ used }) => used.toFixed(1),
      )}
      ${resource('Memory', capacity?.memory, bytesText)}
      ${resource(capacity?.disk ? `Fullest disk (${capacity.disk.node})` : 'Fullest disk', capacity?.disk, bytesText)}
    </section>`;
}

function figure(label: string, value: string, unit: string, below: Content): Content {
  return html`
    <div class="card figure">
      <p class="muted small">${label}</p>
      <p><b>${value}</b> <span class="muted">${unit}</span></p>
      <div class="muted small">${below}</div>
    </div>`;
}

function resource(
  label: string,
  use: Use | undefined,
  format: (total: number) => string,
  value = shareText,
): Content {
  if (use === undefined) return figure(label, '–', '', 'not measured yet');
  const meter = h(Meter, { label, value: use.used, max: use.total });
  return figure(label, value(use), `of ${format(use.total)}`, meter);
}

function shareText({ used, total }: Use): string {
  return `${Math.round((100 * used) / total)} %`;
}
