import type { LogMark } from '#proto/api/observing.ts';
import { codeOf, messageOf } from '#proto/base/errors.ts';
import { mayTake } from '#proto/http/access.ts';
import type { Caller } from '#proto/types/access/caller.ts';
import { projectOf } from '#proto/types/access/owners.ts';
import { projectIdOf } from '#proto/types/access/project-id.ts';
import { type LineConditions, type LogRights, unknownNameWarning } from '#proto/types/log-search.ts';
import { STACK_LABEL } from '#proto/types/stacks.ts';
import type { StoreView } from '../../store/view.ts';
import {
  ClusterReading,
  type ClusterReadingModules,
  END_OF_BACKLOG,
  type Line,
  lastOf,
  NODE_RETURNED,
  type NodeLog,
  warningLine,
} from './cluster-reading.ts';
import type { LogRange } from './records.ts';

/** Selects lines of tasks. `tail` counts those of all nodes together. */
export interface LogSearchQuery extends LogRange, LineConditions {
  readonly caller: Caller;
  /** See `TaskSelection`. */
  readonly names: readonly string[];
  /** Adds the lines of `LogMark`. */
  readonly hasMarks?: boolean;
}

const MARKS = new Map<Line, LogMark>([
  [END_OF_BACKLOG, { mark: 'caught-up' }],
  [NODE_RETURNED, { mark: 'node-returned' }],
]);

/**
 * Yields the lines that the caller may read as JSON (`FoundLine`), in order of time. Every node is asked, because the store does
 * not know where removed tasks ran. A node that cannot be read gives the line `{"warning": …, "node": …}`, and a search that
 * a node refuses ends with `{"error": …}`.
 */
export async function* searchLogs(
  query: LogSearchQuery,
  modules: ClusterReadingModules,
  signal: AbortSignal,
): AsyncGenerator<Uint8Array> {
  using reading = new ClusterReading(nodeLogOf(query, modules), query, modules, signal);
  const lines = reading.lines(query.follow);
  let isEmpty = true;
  try {
    for await (const batch of query.tail ? lastOf(lines, query.tail) : lines) {
      const parts: Uint8Array[] = [];
      for (const line of batch) {
        if (line === END_OF_BACKLOG && isEmpty)
          parts.push(...unknownNames(modules.store.view(), query).map(({ data }) => data));
        const mark = MARKS.get(line);
        if (mark === undefined) parts.push(line.data);
        else if (query.hasMarks) parts.push(Buffer.from(`${JSON.stringify(mark)}\n`));
        isEmpty &&= line.isWarning === true;
      }
      if (parts.length > 0) yield Buffer.concat(parts);
    }
  } catch (error) {
    if (codeOf(error) !== 'INVALID_ARGUMENT') throw error;
    yield errorLine(messageOf(error));
  }
}

export function errorLine(error: string): Uint8Array {
  return Buffer.from(`${JSON.stringify({ error })}\n`);
}

function nodeLogOf(query: LogSearchQuery, { store, dialer }: ClusterReadingModules): NodeLog {
  const {
    caller,
    names,
    text = '',
    pattern = '',
    ignoresCase = false,
    fields = [],
    before = 0,
    after = 0,
  } = query;
  let last: { readonly version: number; readonly rights: Rights | undefined } | undefined;
  return {
    content: 'logs',
    marksBacklog: true,
    isOn: () => true,
    read(addr, node, range, signal) {
      const view = store.view();
      if (last?.version !== view.version) last = { version: view.version, rights: rightsOf(view, caller) };
      const rights = last.rights && { rights: { ...last.rights, nodeId: node.id } };
      const request = { names, ...rights, text, pattern, ignoresCase, fields, before, after, ...range };
      return dialer.client('NodeLogs', addr, 'node').search(request, { signal });
    },
  };
}

type Rights = Required<Omit<LogRights, 'nodeId'>>;

/** `view` has the services of all projects. Returns undefined for an administrator. */
function rightsOf(view: StoreView, caller: Caller): Rights | undefined {
  if (caller.rights.isAdministrator) return undefined;
  const { allowed = [], denied = [] } = Object.groupBy(view.services.all(), (service) =>
    mayTake(caller, 'logs', projectOf(view, 'service', service)) ? 'allowed' : 'denied',
  );
  const projects = caller.rights.grants
    .map(({ project }) => project)
    .filter((name) => mayTake(caller, 'logs', name));
  return {
    allowedServices: allowed.map(({ id }) => id),
    deniedServices: denied.map(({ id }) => id),
    projects,
    projectIds: projects.map((name) => projectIdOf(view, name)),
  };
}

/** Tells a mistyped name from a silent service. A service that the caller may not read is like one that does not exist. */
function unknownNames(view: StoreView, { caller, names }: LogSearchQuery): Line[] {
  const readable = [...view.services.all()].filter((service) =>
    mayTake(caller, 'logs', projectOf(view, 'service', service)),
  );
  const known = new Set(readable.flatMap(({ id, spec }) => [id, spec.name, spec.labels?.[STACK_LABEL]]));
  return names
    .filter((name) => !known.has(name) && !known.has(name.split('.')[0]))
    .map((name) => warningLine({ warning: unknownNameWarning(name) }));
}
