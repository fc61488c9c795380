import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Inputs } from '#deploy/package/manual/api-inputs.ts';
import { isJsonObject } from '#proto/base/json.ts';
import { expand } from './notation.ts';

const TEXT = readFileSync(join(import.meta.dirname, '../../data/moby/api-inputs.txt'), 'utf8');

export const DESCRIBED_VERSION = /^version (.*)$/m.exec(TEXT)?.[1];

/** The inputs of each operation that has some. */
export const DESCRIBED: ReadonlyMap<string, readonly string[]> = new Map(
  [...TEXT.matchAll(/^([A-Z]+ \/.*)((?:\n .*)+)/gm)].map(([, operation = '', inputs = '']) => [
    operation,
    expand(inputs),
  ]),
);

/** One word of a declaration, and the inputs of the description that it stands for. */
export interface Claim {
  readonly operation: string;
  readonly pattern: string;
  readonly inputs: readonly string[];
}

export function claimsOf(declared: Inputs): Claim[] {
  return Object.entries(declared).flatMap(([operation, text]) =>
    expand(text).map((pattern) => {
      const matches = (input: string): boolean =>
        pattern.endsWith('*') ? input.startsWith(pattern.slice(0, -1)) : input === pattern;
      return { operation, pattern, inputs: (DESCRIBED.get(operation) ?? []).filter(matches) };
    }),
  );
}

/** Objects are sent as JSON, and lists as repeated parameters. */
export type Query = Readonly<Record<string, string | number | object | readonly string[]>>;

export interface ApiCall {
  /** Method and path, such as `GET /containers/web/json`. */
  readonly line: string;
  readonly query?: Query;
  readonly headers?: Readonly<Record<string, string>>;
  /** Bytes, or a value that is sent as JSON. */
  readonly body?: unknown;
}

export function isCallOf(operation: string, { line }: ApiCall): boolean {
  return new RegExp(`^${operation.replace('{id}', '[^/]+').replace('{name}', '.+')}$`).test(line);
}

/** Whether a request contains an input. */
export function contains({ query, headers = {}, body }: ApiCall, input: string): boolean {
  if (input === 'body') return body !== undefined;
  if (input.startsWith('header:')) return input.slice('header:'.length) in headers;
  const [name = '', value] = input.split('=');
  // The key of a filter may contain dots.
  const inQuery = /^\?(?:(filters)\.)?(.*)$/.exec(name)?.slice(1).filter(Boolean);
  const found = inQuery ? valuesAt(query, inQuery) : valuesAt(body, name.split('.'));
  return found.some((each) => value === undefined || String(each) === value);
}

function valuesAt(value: unknown, path: readonly string[]): unknown[] {
  const [name, ...rest] = path;
  if (name === undefined) return value === undefined ? [] : [value];
  if (Array.isArray(value)) return value.flatMap((item) => valuesAt(item, path));
  if (!isJsonObject(value)) return [];
  return (name === 'KEY' ? Object.values(value) : [value[name]]).flatMap((field) => valuesAt(field, rest));
}
