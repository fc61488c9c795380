import { h } from 'preact';
import type { ListedAlertView } from '#proto/api/alerts.ts';
import { type Loading, useApi } from '../../client/use-api.ts';
import { may } from '../../client/user.ts';
import { durationText } from '../../model/format.ts';
import { alertHref, openAlerts, type SilenceValues } from '../../model/lists/alerts.ts';
import { ActionButton } from '../../parts/action.ts';
import { Badge } from '../../parts/badge.ts';
import { type Content, html } from '../../parts/html.ts';
import { List, ListFilter, withData, withDetail } from '../../parts/list.ts';
import { Page, Tabs, type ViewProps } from '../../parts/page.ts';
import { Empty, Forbidden } from '../../parts/states.ts';
import type { Column } from '../../parts/table.ts';
import { Time } from '../../parts/time.ts';
import { NoReceiver, Receivers, useReceivers } from './receivers.ts';
import { Silences, silenceAction } from './silences.ts';

type Alerts = Loading<readonly ListedAlertView[]>;

const COLUMNS: readonly Column<ListedAlertView>[] = [
  { heading: 'Alert', cell: description },
  { heading: 'Level', cell: level, sortBy: ({ Level }) => Level },
  { heading: 'Began', cell: ({ BeganAt }) => h(Time, { at: BeganAt }), sortBy: ({ BeganAt }) => BeganAt },
];

const LASTED: Column<ListedAlertView> = {
  heading: 'Lasted',
  kind: 'number',
  cell: ({ BeganAt, EndedAt = BeganAt }) => durationText(Date.parse(EndedAt) - Date.parse(BeganAt)),
};

function description(alert: ListedAlertView): Content {
  const { Summary, Cause, Effects, Next, EndedAt } = alert;
  const href = alertHref(alert);
  const effects = Effects.map((effect) => html`<div>Effect: ${effect}</div>`);
  const details = html`<div>${Cause}</div>${effects}${!EndedAt && Next && html`<div>Next: <code>${Next}</code></div>`}`;
  return withDetail(href ? html`<a href=${href}>${Summary}</a>` : Summary, details);
}

function level({ Level, SilencedUntil }: ListedAlertView): Content {
  const silence =
    SilencedUntil && html`<span class="nowrap">silence ends ${h(Time, { at: SilencedUntil })}</span>`;
  return withDetail(h(Badge, { tone: Level, text: Level }), silence);
}

function alertList(label: string, result: Alerts, last: Column<ListedAlertView>, empty: Content): Content {
  return h(List<ListedAlertView>, {
    key: label,
    label,
    result,
    columns: [...COLUMNS, last],
    keyOf: ({ ID }) => ID,
    textsOf: ({ Summary, Cause, Kind, Level, Project }) => [Summary, Cause, Kind, Level, Project],
    empty,
  });
}

function silenceButton(open: Alerts, alert?: ListedAlertView): Content {
  const look = alert ? ({ label: 'Silence', kind: 'quiet' } as const) : { label: 'New silence' };
  return h(ActionButton<SilenceValues>, {
    ...look,
    icon: 'clock',
    right: 'administer',
    action: () => silenceAction(open.data ?? [], alert),
  });
}

function NoAlerts(): Content {
  if (useReceivers(may('administer')).data?.length === 0) return h(NoReceiver, {});
  const hint = html`<p>Alerts begin only while the cluster has a receiver. The <a href="#/">overview</a> shows what is wrong now.</p>`;
  return h(Empty, { icon: 'alert', title: 'No open alerts' }, hint);
}

function openList(open: Alerts): Content {
  return alertList(
    'Open alerts',
    open,
    { heading: 'Actions', kind: 'actions', cell: (alert) => silenceButton(open, alert) },
    h(NoAlerts, {}),
  );
}

export function Alerts({ query }: ViewProps): Content {
  const isAdministrator = may('administer');
  const { tab = 'open' } = query;
  const all: Alerts = useApi('GET /shoal/alerts', { on: ['alert', 'alertSilence'] });
  const open = withData(all, openAlerts);
  const ended = withData(all, (alerts) => alerts.filter(({ EndedAt }) => EndedAt !== undefined));
  const tabs = [
    { id: 'open', label: 'Open', count: open.data?.length },
    { id: 'ended', label: 'Ended', count: ended.data?.length },
    { id: 'silences', label: 'Silences' },
    { id: 'receivers', label: 'Receivers' },
  ];
  const contents = new Map([
    [
      'ended',
      alertList(
        'Ended alerts',
        ended,
        LASTED,
        h(Empty, { icon: 'alert', title: 'No alert has ended within a week' }),
      ),
    ],
    ['silences', h(isAdministrator ? Silences : Forbidden, {})],
    ['receivers', h(isAdministrator ? Receivers : Forbidden, {})],
  ]);
  return h(
    Page,
    {
      title: 'Alerts',
      subtitle: 'Lasting problems, and the receivers that are notified.',
      actions: [h(ListFilter, { label: 'Filter alerts' }), silenceButton(open)],
    },
    h(Tabs, { tabs: isAdministrator ? tabs : tabs.slice(0, 2), current: contents.has(tab) ? tab : 'open' }),
    contents.get(tab) ?? openList(open),
  );
}
