import type { ListedAlertView, SilenceView } from '#proto/api/alerts.ts';
import { prepared } from '#proto/api/client.ts';
import { hrefOf, objectHref } from '../address.ts';
import { counted } from '../format.ts';
import { type Change, secondsOf, shoalCommand } from './changes.ts';

/** An empty name, project or kind matches all. */
export type SilenceValues = Readonly<Record<'name' | 'project' | 'kind' | 'length' | 'comment', string>>;

/** Returns the open alerts, with errors first. */
export function openAlerts(alerts: readonly ListedAlertView[]): ListedAlertView[] {
  return alerts
    .filter(({ EndedAt }) => EndedAt === undefined)
    .sort((a, b) => Number(b.Level === 'error') - Number(a.Level === 'error'));
}

/** Returns the page of what an alert is about, if that has one. */
export function alertHref({ Type, Name }: ListedAlertView): string | undefined {
  if (Type === 'service' || Type === 'stack' || Type === 'node' || Type === 'volume')
    return objectHref(Type, Name);
  return Type === 'host' ? hrefOf(['routes'], { q: Name }) : undefined;
}

export function silenceScopeText({
  Name,
  Project,
  Kind,
}: Pick<SilenceView, 'Name' | 'Project' | 'Kind'>): string {
  return [`${Kind ?? 'all'} alerts`, Name && `of ${Name}`, Project && `in project ${Project}`]
    .filter(Boolean)
    .join(' ');
}

export function silenceChange({
  name,
  project,
  kind,
  length,
  comment,
}: SilenceValues): Change<'POST /shoal/alert-silences'> {
  const subject = name !== '' ? [name] : project === '' && kind === '' ? ['--all'] : [];
  const given = Object.entries({ Name: name, Project: project, Kind: kind, Comment: comment }).filter(
    ([, text]) => text !== '',
  );
  return {
    command: shoalCommand(['alert', 'silence', ...subject], { project, kind, for: length, comment }),
    ...prepared('POST /shoal/alert-silences', {
      body: { ...Object.fromEntries(given), Seconds: secondsOf(length) },
    }),
  };
}

/** Returns the plan of a silence, with the open alerts that it matches. */
export function silenceLines(
  { name, project, kind, length }: SilenceValues,
  open: readonly ListedAlertView[],
): string[] {
  const matched = open.filter(
    (alert) =>
      ['', alert.Name, alert.Stack].includes(name) &&
      ['', alert.Project].includes(project) &&
      ['', alert.Kind].includes(kind),
  );
  return [
    `For ${length}, matching alerts are listed but not sent.`,
    matched.length === 0 ? 'No open alert matches.' : `It matches ${counted(matched.length, 'open alert')}:`,
    ...matched.map(({ Summary }) => `  ${Summary}`),
  ];
}

export function unsilenceChange(id: string): Change<'DELETE /shoal/alert-silences/{id}'> {
  return {
    command: shoalCommand(['alert', 'unsilence', id]),
    ...prepared('DELETE /shoal/alert-silences/{id}', { id }),
  };
}
