import type { AuditRecord } from '#proto/types/access/audit.ts';
import type { State } from '../tones.ts';
import { shoalCommand } from './changes.ts';

const FILTERS = ['user', 'action', 'object', 'project', 'result', 'since', 'until'] as const;

export type AuditFilters = Readonly<Record<(typeof FILTERS)[number], string>>;

/** Returns the filters in an address as the API and the command take them, whose durations have no days. */
export function auditFilters(query: Readonly<Record<string, string>>): AuditFilters {
  const filters = Object.fromEntries(FILTERS.map((name) => [name, query[name] ?? ''])) as AuditFilters;
  return {
    ...filters,
    since: filters.since.replace(/^(\d+)d$/, (_, days: string) => `${24 * Number(days)}h`),
  };
}

export function auditCommand(filters: AuditFilters): string {
  return shoalCommand(['audit'], filters);
}

export const PAGE_RECORDS = 100;
const SKIP_MAX = 9_000;

/** A page ends at `until`, without the last `skip` records of that time, which the newer page has. */
export interface AuditPage {
  readonly until: string;
  readonly skip: number;
}

type Timed = Pick<AuditRecord, 'Time'>;

export function auditPage({ until = '', skip = '' }: Readonly<Partial<Record<string, string>>>): AuditPage {
  return { until, skip: until !== '' && /^\d+$/.test(skip) ? Math.min(Number(skip), SKIP_MAX) : 0 };
}

export function recordsOfPage<Row extends Timed>(records: readonly Row[], { until, skip }: AuditPage): Row[] {
  return records.filter(({ Time }, at) => at < records.length - skip || Time !== until);
}

/** Returns the page before these records, which are all that the reply has. */
export function olderPage(records: readonly Timed[]): AuditPage {
  const until = records[0]?.Time ?? '';
  return { until, skip: records.filter(({ Time }) => Time === until).length };
}

const TONES = { ok: 'done', failed: 'warning', refused: 'error' } as const;

export function resultState({ Result, Status }: Pick<AuditRecord, 'Result' | 'Status'>): State {
  return {
    tone: TONES[Result],
    text: Result === 'ok' || Status === undefined ? Result : `${Result} (${Status})`,
  };
}

/** A command in a container takes two requests. Leaves out the second, if it directly follows the first of that user. */
export function withoutExecStarts<Row extends Pick<AuditRecord, 'Action' | 'User' | 'Result'>>(
  records: readonly Row[],
): Row[] {
  return records.filter(({ Action, User, Result }, at) => {
    const before = records[at - 1];
    return (
      Action !== 'exec.start' ||
      Result !== 'ok' ||
      before?.Action !== 'container.exec' ||
      before.User !== User
    );
  });
}
