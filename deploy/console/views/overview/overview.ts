import { h } from 'preact';
import { useStatus } from '../../client/live.ts';
import { useApi } from '../../client/use-api.ts';
import { clusterState } from '../../model/overview/summary.ts';
import { Badge } from '../../parts/badge.ts';
import { type Content, html } from '../../parts/html.ts';
import { Page } from '../../parts/page.ts';
import { Skeleton } from '../../parts/states.ts';
import { Deployments } from './deployments.ts';
import { Figures } from './figures.ts';
import { FirstStack } from './first-stack.ts';
import { Problems } from './problems.ts';
import { Stacks } from './stacks.ts';
import { TaskMap } from './task-map.ts';

/** The load is measured every 10 seconds. Its reply grows with the cluster, so a large one is asked less often. */
function loadEveryMs(nodes: number): number {
  return nodes > 100 ? 30_000 : 10_000;
}

export function Overview(): Content {
  const status = useStatus();
  const everyMs = loadEveryMs(status?.Nodes.length ?? 0);
  const load = useApi('GET /shoal/load', { isWanted: status !== undefined, everyMs }).data;
  if (status === undefined) return h(Page, { title: 'Overview' }, h(Skeleton, {}));
  const { Problems: problems, Deployments: deployments, Services: services } = status;
  const isEmpty = services.length === 0 && deployments.length === 0;
  return h(
    Page,
    { title: 'Overview', badge: h(Badge, clusterState(problems)) },
    problems.length > 0 && h(Problems, { problems }),
    deployments.length > 0 && h(Deployments, { deployments }),
    isEmpty && h(FirstStack, {}),
    h(Figures, { status, load }),
    html`<div class="overview-columns">${h(TaskMap, { load })}${services.length > 0 && h(Stacks, { services })}</div>`,
  );
}
