import type { AuditView } from '#proto/api/observing.ts';
import { implement } from '#proto/api/routes.ts';
import { isoTime } from '#proto/base/duration.ts';
import { invalid, ShoalError } from '#proto/base/errors.ts';
import { mayTake } from '#proto/http/access.ts';
import type { AuditSource } from '#proto/http/audit.ts';
import { parseMoment } from '#proto/http/filters.ts';
import type { Route } from '#proto/http/router.ts';
import { type ApiRequest, json } from '#proto/http/types.ts';
import { AUDIT_RESULTS, type AuditQuery, type AuditScope, newestRecords } from '#proto/types/access/audit.ts';
import type { Caller } from '#proto/types/access/caller.ts';
import { DEFAULT_PROJECT } from '#proto/types/access/rights.ts';
import { numberQuery } from '../../api/handlers.ts';
import { type ClusterApiModules, requireManager } from '../../api/manager.ts';
import type { StoreView } from '../../store/view.ts';
import { gatherRecords, type NodeAnswer } from './merge.ts';

interface AuditRouteModules extends Pick<ClusterApiModules, 'manager' | 'clock'> {
  readonly audit: AuditSource;
  readonly hostname: () => string;
}

const LIMIT_DEFAULT = 100;
const LIMIT_MAX = 10_000;

export function auditRoutes(modules: AuditRouteModules): Route[] {
  return [implement('GET /shoal/audit', async (request) => json(await search(modules, request)))];
}

async function search(modules: AuditRouteModules, request: ApiRequest): Promise<AuditView> {
  const { audit, clock } = modules;
  const { caller, signal } = request;
  const asked = queryOf(request, clock.wallMs());
  // One more record tells whether the limit has cut off any.
  const query = { ...asked, limit: asked.limit + 1 };
  if (caller.rights.isAdministrator && typeof modules.manager() === 'string') {
    const own = { node: modules.hostname(), records: await audit.read(query, signal) };
    return { ...merged([own], asked.limit), Local: true };
  }
  const manager = requireManager(modules);
  const scope = scopeOf(manager.store.view(), caller, asked.project);
  const answers = await gatherRecords(
    { ...manager, audit, clock },
    { ...query, ...(scope && { scope }) },
    signal,
  );
  return { ...merged(answers, asked.limit), Local: false };
}

function merged(answers: readonly NodeAnswer[], limit: number): Omit<AuditView, 'Local'> {
  const all = answers.flatMap(({ node, records }) => records.map((record) => ({ ...record, Node: node })));
  const copied = answers.flatMap(({ node, copiedAtMs }) =>
    copiedAtMs === undefined ? [] : { Node: node, Until: isoTime(copiedAtMs) },
  );
  return {
    Records: newestRecords(all, limit),
    More: all.length > limit,
    Unanswered: answers.flatMap(({ node, failure }) =>
      failure === undefined ? [] : { Node: node, Reason: failure },
    ),
    ...(copied.length > 0 && { Copies: copied }),
  };
}

/** Returns the projects whose records the caller may read; undefined for an administrator. */
function scopeOf({ projects }: StoreView, caller: Caller, wanted: string): AuditScope | undefined {
  if (caller.rights.isAdministrator) return undefined;
  if (wanted !== '' && !mayTake(caller, 'audit', wanted))
    throw new ShoalError(
      'FORBIDDEN',
      `${caller.name} lacks the right "audit" in project ${wanted}: an administrator can grant the role operator`,
    );
  const since = new Map([...projects.all()].map(({ id, createdAtMs }) => [id, createdAtMs])).set(
    DEFAULT_PROJECT,
    0,
  );
  const readable = [...since].filter(([name]) => mayTake(caller, 'audit', name));
  return { projects: readable.map(([name, sinceMs]) => ({ name, sinceMs })) };
}

function queryOf(request: ApiRequest, nowMs: number): AuditQuery {
  const text = (name: string): string => request.query.get(name) ?? '';
  const moment = (name: string): number =>
    Math.min(Math.max(0, Math.round(parseMoment(text(name), nowMs))), Number.MAX_SAFE_INTEGER);
  const limit = numberQuery(request, 'limit') ?? LIMIT_DEFAULT;
  if (limit > LIMIT_MAX)
    throw invalid(`invalid limit ${limit}: expected at most ${LIMIT_MAX}. Use "until" for older records`);
  const result = text('result');
  if (!['', ...AUDIT_RESULTS].includes(result))
    throw invalid(`invalid result ${JSON.stringify(result)}: expected one of ${AUDIT_RESULTS.join(', ')}`);
  return {
    ...{ user: text('user'), project: text('project'), object: text('object'), action: text('action') },
    ...(text('since') !== '' && { sinceMs: moment('since') }),
    ...(text('until') !== '' && { untilMs: moment('until') }),
    result,
    limit,
  };
}
