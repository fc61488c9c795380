import { parseAuditLines } from '#proto/convert/access/audit.ts';
import type { AuditQuery, AuditRecord } from '#proto/types/access/audit.ts';
import type { Series } from './series.ts';
export async function search(series: Series, query: AuditQuery, signal: AbortSignal): Promise<AuditRecord[]> {
  const matches = matcherOf(query);
  let found: AuditRecord[] = [];
  for await (const lines of series.files()) {
    signal.throwIfAborted();
    found = [...parseAuditLines(lines).filter(matches), ...found];
    if (found.length >= query.limit) break;
  }
  return found;
}

/** `SERVICE.SLOT.TASK`, or `SERVICE.NODE.TASK`. */
const CONTAINER_OF_TASK = /^(([^.]+)\.[0-9a-z]+)\.[0-9a-z]{25}$/;

/** Returns the names that select an object. A task's container is also found by its slot and by its service. */
function namesOf(object: string): readonly string[] {
  return CONTAINER_OF_TASK.exec(object) ?? [object];
}

/** Returns a function that tells whether a record matches a query. */
export function matcherOf(query: AuditQuery): (record: AuditRecord) => boolean {
  const {
    user,
    project,
    object,
    action,
    result,
    sinceMs = 0,
    untilMs = Number.POSITIVE_INFINITY,
    scope,
  } = query;
  const readableSince = scope && new Map(scope.projects.map(({ name, sinceMs }) => [name, sinceMs]));
  const fits = (wanted: string, found: string): boolean => wanted === '' || wanted === found;
  return (record) => {
    const atMs = Date.parse(record.Time);
    return (
      atMs >= sinceMs &&
      atMs <= untilMs &&
      (readableSince === undefined ||
        atMs >= (readableSince.get(record.Project) ?? Number.POSITIVE_INFINITY)) &&
      fits(user, record.User) &&
      fits(project, record.Project) &&
      (object === '' || namesOf(record.Object).includes(object)) &&
      fits(result, record.Result) &&
      (action === '' || `.${record.Action}.`.includes(`.${action}.`))
    );
  };
}
