import { h } from 'preact';
import { useEffect, useLayoutEffect, useState } from 'preact/hooks';
import { address, setQuery } from '../../client/address.ts';
import { useCell } from '../../client/cell.ts';
import { counted, momentText } from '../../model/format.ts';
import { type Log, type LogSearch, olderThan, shortTaskName, skipOf } from '../../model/logs.ts';
import { Badge } from '../../parts/badge.ts';
import { Button } from '../../parts/button.ts';
import { Card } from '../../parts/card.ts';
import { Checkbox, Choice, Filter } from '../../parts/field.ts';
import { type Content, html } from '../../parts/html.ts';
import { Empty, Failure, Notice, Skeleton } from '../../parts/states.ts';
import { LogLines } from './lines.ts';
import { useLog } from './use-log.ts';

type Query = Readonly<Partial<Record<string, string>>>;

const LINES_MAX = 1_000;
/** A search waits this long for the next key, because it occupies every node. */
const TYPING_MS = 300;
/** Another search begins with the newest lines again. */
const NEWEST = { before: undefined, skip: undefined };
const UNTIL_NOW = { until: undefined, ...NEWEST };
const RANGES = ['15m', '1h', '24h', '7d', { value: '', label: 'All' }];
const MATCHES = [
  { value: '', label: 'Text', hint: 'Search the lines' },
  { value: 'regex', label: 'Regex', hint: 'timeout|refused' },
  { value: 'field', label: 'JSON field', hint: 'status>=500' },
];

/**
 * The output of services, stacks or tasks; without names, of all. The address holds the rest: `q`, `match`, `since`,
 * `until`, `paused`, `task` for one task, and `before` and `skip` for a page of older lines.
 */
export function LogViewer({ names }: { readonly names: readonly string[] }): Content {
  const query: Query = useCell(address).query;
  const { q, match, since, task, paused } = query;
  const until = query['before'] ?? query['until'];
  const search = {
    names: task ? [task] : names,
    text: q,
    match,
    since,
    until,
    skip: skipOf(query),
    tail: LINES_MAX,
  };
  const { log, failure, isSearching } = useLog(search, !paused && !until);
  const waiting = failure
    ? h(Failure, { error: failure })
    : html`<div class="card-body">${h(Skeleton, {})}</div>`;
  return html`
    ${h(Toolbar, { query, isSearching })}
    ${log && failure && h(Notice, { tone: 'warning' }, `New lines are missing: ${failure.message}`)}
    ${log?.error !== undefined && h(Notice, { tone: 'error' }, log.error)}
    <div aria-busy=${isSearching}>${h(Card, { isFlush: true }, log ? result(log, search) : waiting)}</div>`;
}

function Toolbar({ query, isSearching }: { readonly query: Query; readonly isSearching: boolean }): Content {
  const { q = '', match = '', since = '', until, before, task, paused } = query;
  const [typed, setTyped] = useState(q);
  useLayoutEffect(() => setTyped(q), [q]);
  useEffect(() => {
    const timer = setTimeout(() => typed !== q && setQuery({ q: typed, ...NEWEST }), TYPING_MS);
    return () => clearTimeout(timer);
  }, [typed]);
  const label = MATCHES.find(({ value }) => value === match)?.hint ?? 'Search the lines';
  const limit = (key: string, text: string): Content =>
    h(Button, { label: text, icon: 'close', onClick: () => setQuery({ [key]: undefined, ...NEWEST }) });
  const follow = (isOn: boolean): void => setQuery({ paused: isOn ? undefined : 1, ...UNTIL_NOW });
  const setRange = (value: string): void => setQuery({ since: value, ...UNTIL_NOW });
  return html`
    <div class="row">
      ${h(Filter, { label, value: typed, onChange: setTyped })}
      ${h(Choice, { label: 'Kind of search', value: match, options: MATCHES, onChange: (value) => setQuery({ match: value, ...NEWEST }) })}
      ${task && limit('task', `Only ${shortTaskName(task)}`)}
      ${until && limit('until', `Until ${limitText(until)}`)}
      ${before && limit('before', `Before ${limitText(before)}`)}
      <span role="status">${isSearching && h(Badge, { tone: 'busy', text: 'searching' })}</span>
      <span class="end" />
      ${h(Checkbox, { label: 'Follow', value: !paused && !until && !before, onChange: follow })}
      ${h(Choice, { label: 'Time range', value: since, options: RANGES, onChange: setRange })}
    </div>`;
}

/** Returns a time as the lines have it, in the browser's zone. Other text stays. */
function limitText(moment: string): string {
  const ms = /^\d{4}-/.test(moment) ? Date.parse(moment) : Number.NaN;
  return Number.isNaN(ms) ? moment : momentText(ms);
}

function emptyHint({ text, match, since }: LogSearch): string {
  if (text && match === 'field')
    return 'Only lines that are JSON objects have fields. For other lines, such as level=error, search the text.';
  return text || since
    ? 'Try another search, or a longer time.'
    : 'No task has written a line that is still kept.';
}

function result(log: Log, search: LogSearch): Content {
  const { lines, warnings } = log;
  const { text: q, match } = search;
  const isCut = lines.length === LINES_MAX;
  const { until: before, skip } = olderThan(log, search);
  const older = (): void => setQuery({ before, skip });
  const list =
    lines.length === 0
      ? h(Empty, { title: 'No lines' }, html`<p>${emptyHint(search)}</p>`)
      : h(LogLines, { label: 'Log', lines, searched: match ? '' : (q ?? '') });
  return html`
    ${list}
    <div class="log-footer row small">
      <span class="muted">${isCut && 'The last '}${counted(lines.length, 'line')}</span>
      ${isCut && h(Button, { label: 'Older lines', icon: 'up', kind: 'quiet', onClick: older })}
      ${warnings.map((warning) => h(Notice, { tone: 'warning' }, warning))}
    </div>`;
}
