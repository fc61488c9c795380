import { invalid } from '../base/errors.ts';
import { maybeParseJson } from '../base/json.ts';

/* A search in the output of tasks, as managers and nodes name it. */

/** Selects tasks. */
export interface TaskSelection {
  /** Names or ids of services, stacks and tasks, or `SERVICE.SLOT`; empty for all tasks. */
  readonly names: readonly string[];
  /** Absent for an administrator. */
  readonly rights?: LogRights;
}

/** The output that a caller may read. */
export interface LogRights {
  /** The id of the asked node. Tasks that it ran under another id may have belonged to another cluster. */
  readonly nodeId: string;
  /** Ids of existing services. Their present project counts, because it can change. */
  readonly allowedServices: readonly string[];
  readonly deniedServices: readonly string[];
  /** For all other services: the projects in which their tasks may have started, or ALL_PROJECTS. */
  readonly projects: readonly string[];
  /** The ids that `projects` have now. A manager of 0.6.0 sends none. */
  readonly projectIds?: readonly string[];
}

/** Selects lines: those that meet all conditions. */
export interface LineConditions {
  readonly text?: string;
  readonly pattern?: string;
  readonly ignoresCase?: boolean;
  /** See `parseFieldCondition`. */
  readonly fields?: readonly string[];
  /** Also this many lines of the same task before and after each selected one. */
  readonly before?: number;
  readonly after?: number;
}

/** A line of the response of `GET /shoal/logs`. */
export interface FoundLine {
  /** RFC 3339 with nanoseconds. */
  readonly time: string;
  readonly node: string;
  /** Absent if the task's container does not record it. */
  readonly project?: string;
  readonly stack?: string;
  readonly service: string;
  /** `SERVICE.SLOT.ID`, or `SERVICE.NODE.ID` for a global service. */
  readonly task: string;
  readonly stream: 'stdout' | 'stderr';
  /** Without the newline. Bytes that are not UTF-8 are replaced by U+FFFD. */
  readonly text: string;
  /** The line only comes before or after a selected one. */
  readonly context?: true;
}

/** A condition on a field of lines that are JSON objects. */
export interface FieldCondition {
  /** Dots separate the keys of nested objects. */
  readonly key: string;
  readonly operator: '=' | '!=' | '<' | '<=' | '>' | '>=';
  readonly value: string;
}

/** Parses `level=error`, `level="error"`, `user.id!=7` or `status >= 500`. Throws INVALID_ARGUMENT for other text. */
export function parseFieldCondition(text: string): FieldCondition {
  const [, left = '', operator, right = ''] = /^([^=!<>]+)(!=|[<>]=?|=)(.*)$/s.exec(text) ?? [];
  const key = left.trim();
  // In `a= b`, the space belongs to the value.
  const value = unquoted(left.endsWith(' ') ? right.trim() : right);
  if (key === '')
    throw invalid(
      `invalid field ${JSON.stringify(text)}: expected a condition such as level=error or status>=500`,
    );
  if (operator !== '=' && operator !== '!=' && !/^-?\d+(\.\d+)?$/.test(value))
    throw invalid(`invalid field ${JSON.stringify(text)}: expected a number after ${operator}`);
  return { key, operator: operator as FieldCondition['operator'], value };
}

/** A value may be copied from a line with its quotes. */
function unquoted(value: string): string {
  const text = /^".*"$/s.test(value) ? maybeParseJson(value) : undefined;
  return typeof text === 'string' ? text : value;
}

/** Returns the warning of a search that has found no line, for a name that may be mistyped. */
export function unknownNameWarning(name: string): string {
  return `no line was found for ${name}, and no service or stack has this name now`;
}

/** Removes the sequences with which programs colour their text or clear the rest of a line. */
export function withoutColours(text: string): string {
  // biome-ignore lint/suspicious/noControlCharactersInRegex: the sequences begin with ESC
  return text.replace(/\x1b\[[\d;:]*[mK]/g, '');
}
