import { h } from 'preact';
import type { ReceiverView } from '#proto/api/alerts.ts';
import { receiverScopeText } from '#proto/text/alerts.ts';
import { type Loading, useApi } from '../../client/use-api.ts';
import { Badge } from '../../parts/badge.ts';
import { Command } from '../../parts/command.ts';
import { type Content, html } from '../../parts/html.ts';
import { List, withDetail } from '../../parts/list.ts';
import { Empty } from '../../parts/states.ts';
import type { Column } from '../../parts/table.ts';

const COLUMNS: readonly Column<ReceiverView>[] = [
  { heading: 'Name', cell: ({ Name }) => Name, sortBy: ({ Name }) => Name },
  {
    heading: 'State',
    cell: ({ Error: error }) =>
      withDetail(
        h(Badge, error ? { tone: 'error', text: 'failing' } : { tone: 'good', text: 'no failure' }),
        error,
      ),
  },
  { heading: 'Format', cell: ({ Format }) => Format },
  { heading: 'Gets', cell: receiverScopeText },
];

/** Each read leaves an audit record, so ask only when the reply is shown. */
export function useReceivers(isWanted: boolean): Loading<readonly ReceiverView[]> {
  return useApi('GET /shoal/alert-receivers', { isWanted, on: ['alertReceiver'] });
}

export function NoReceiver(): Content {
  return h(
    Empty,
    { icon: 'alert', title: 'Nobody is told about problems' },
    html`<p>Alerts begin only while the cluster has a receiver, such as ntfy, Slack or a webhook.</p>`,
    h(Command, { text: 'shoal alert add NAME URL' }),
  );
}

export function Receivers(): Content {
  return h(List<ReceiverView>, {
    label: 'Receivers',
    result: useReceivers(true),
    columns: COLUMNS,
    keyOf: ({ Name }) => Name,
    textsOf: ({ Name, Format, Projects }) => [Name, Format, ...Projects],
    empty: h(NoReceiver, {}),
  });
}
