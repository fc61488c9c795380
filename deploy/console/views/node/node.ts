import { h } from 'preact';
import type { NodeJson } from '#proto/api/docker.ts';
import { useApi } from '../../client/use-api.ts';
import { may } from '../../client/user.ts';
import { hrefOf } from '../../model/address.ts';
import { summaryOf } from '../../model/node/node.ts';
import { Badge } from '../../parts/badge.ts';
import type { Content } from '../../parts/html.ts';
import { Page, Tabs, type ViewProps } from '../../parts/page.ts';
import { loaded } from '../../parts/states.ts';
import { LoadCharts } from '../service/load-charts.ts';
import { availabilityButtons } from './actions.ts';
import { NodeDisk } from './disk.ts';
import { NodeLoss } from './loss.ts';
import { NodeOverview } from './overview.ts';

const TABS = [
  { id: 'overview', label: 'Overview', view: NodeOverview, right: 'view' },
  { id: 'charts', label: 'Charts', view: NodeCharts, right: 'view' },
  { id: 'disk', label: 'Disk', view: NodeDisk, right: 'administer' },
  { id: 'loss', label: 'If it went down', view: NodeLoss, right: 'deploy' },
] as const;

/** `name` is a node's name or its id. */
export function NodePage({ name, query }: ViewProps): Content {
  const result = useApi('GET /nodes/{id}', { id: name, on: ['node'] });
  const summary = result.data && summaryOf(result.data);
  const page = {
    title: summary?.name ?? name,
    crumbs: [{ label: 'Nodes', href: hrefOf(['nodes']) }],
    badge: summary && h(Badge, summary.state),
    subtitle: [summary?.role, summary?.address].filter(Boolean).join(' · '),
    actions: result.data && availabilityButtons(result.data, name),
  };
  const { id: current, view } = TABS.find(({ id }) => id === query.tab) ?? TABS[0];
  const tabs = TABS.filter(({ right }) => may(right));
  return h(
    Page,
    page,
    loaded(result, (node) => [h(Tabs, { tabs, current }), h(view, { node })]),
  );
}

function NodeCharts({ node }: { readonly node: NodeJson }): Content {
  return h(LoadCharts, { kind: 'node', id: node.ID });
}
