/**
 * Prints test/data/moby/api-inputs.txt from api/swagger.yaml of moby/moby, version 28 (API 1.51):
 *
 *     node test/conformance/api/derive-inputs.ts SWAGGER > test/data/moby/api-inputs.txt
 */
import { readFileSync } from 'node:fs';
import { parse } from 'yaml';
import { expand } from './notation.ts';

const HEAD = `# The inputs of each operation of the Engine API. Written by test/conformance/api/derive-inputs.ts.
# Derived from api/swagger.yaml and api/docs/CHANGELOG.md of moby/moby (Apache-2.0, see LICENSE).
version 1.54`;

const SERVICE_SWAP = 'TaskTemplate.Resources.{SwapBytes,MemorySwappiness}';
const PRUNE_FILTER = '?filters.label!';

/** Inputs that API 1.52 to 1.54 have added, and inputs that dockerd reads although its description does not list them. */
const ADDED: Readonly<Record<string, string>> = {
  'GET /containers/{id}/logs': '?details',
  'POST /containers/prune': PRUNE_FILTER,
  'GET /images/json': '?identity',
  'GET /images/{name}/json': '?platform',
  'POST /images/prune': PRUNE_FILTER,
  'POST /build': '?{cgroupparent,cpusetmems,ulimits}',
  'GET /events': 'header:Accept',
  'GET /system/df': '?verbose',
  'POST /volumes/prune': PRUNE_FILTER,
  'POST /networks/prune': PRUNE_FILTER,
  'POST /swarm/init': 'AutoLockManagers Availability',
  'POST /swarm/join': 'Availability',
  'POST /services/create': SERVICE_SWAP,
  'POST /services/{id}/update': SERVICE_SWAP,
};

/** Inputs that API 1.52 has removed. */
const REMOVED: Readonly<Record<string, string>> = {
  'POST /containers/create': 'MacAddress HostConfig.KernelMemoryTCP',
  'POST /containers/{id}/update': 'KernelMemoryTCP',
  'POST /commit': 'MacAddress',
  'POST /build/prune': '?keep-storage',
  'POST /auth': 'email',
};

interface Schema {
  readonly $ref?: string;
  readonly allOf?: readonly Schema[];
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly additionalProperties?: Schema | boolean;
  readonly items?: Schema;
  readonly enum?: readonly unknown[];
}

interface Parameter extends Schema {
  readonly name: string;
  readonly in: 'path' | 'query' | 'header' | 'body';
  readonly description?: string;
  readonly schema?: Schema;
}

interface Description {
  readonly definitions: Readonly<Record<string, Schema>>;
  readonly paths: Readonly<Record<string, Readonly<Record<string, { readonly parameters?: Parameter[] }>>>>;
}

const { definitions, paths } = parse(readFileSync(process.argv[2] ?? '', 'utf8')) as Description;

/** Returns the names of the innermost fields of a value, with one name for each value of an enumeration. */
function inputsOfSchema(schema: Schema, name: string): string[] {
  const { $ref, allOf, properties, additionalProperties: entry, items } = schema;
  if ($ref) return inputsOfSchema(definitions[$ref.replace('#/definitions/', '')] ?? {}, name);
  if (allOf) return allOf.flatMap((part) => inputsOfSchema(part, name).filter((input) => input !== ''));
  if (properties)
    return Object.entries(properties).flatMap(([key, field]) => inputsOfSchema(field, `${name}.${key}`));
  if (items) return inputsOfSchema(items, name);
  const ofEntry = typeof entry === 'object' ? inputsOfSchema(entry, `${name}.KEY`) : [];
  if (ofEntry.length > 1) return ofEntry;
  const values = (schema.enum ?? []).filter((value) => typeof value === 'string' && value !== '');
  return values.length > 0 ? values.map((value) => `${name}=${String(value)}`) : [name];
}

function inputsOfParameter(parameter: Parameter): string[] {
  const { name, description = '', schema = {} } = parameter;
  if (parameter.in === 'path') return [];
  if (parameter.in === 'header') return [`header:${name}`];
  if (parameter.in === 'body') return inputsOfSchema(schema, '').map((input) => input.slice(1) || 'body');
  if (name !== 'filters') return inputsOfSchema(parameter, `?${name}`);
  // The keys of filters are only in the text, as a list.
  return [...description.matchAll(/^\s*- `([\w.-]+)/gm)].map(([, key]) => `?filters.${key}`);
}

/** Joins the inputs that differ only in their last part: `a.b` and `a.c` become `a.{b,c}`. */
function grouped(inputs: readonly string[]): string[] {
  const prefixOf = (input: string): string => /^.*[.=?:]/.exec(input)?.[0] ?? '';
  return [...Map.groupBy(inputs, prefixOf)].map(([prefix, group]) => {
    const names = group.map((input) => input.slice(prefix.length)).join(',');
    return group.length === 1 ? prefix + names : `${prefix}{${names}}`;
  });
}

console.log(HEAD);
for (const [path, methods] of Object.entries(paths))
  for (const [method, { parameters = [] }] of Object.entries(methods)) {
    const operation = `${method.toUpperCase()} ${path}`;
    const inputs = new Set([...parameters.flatMap(inputsOfParameter), ...expand(ADDED[operation] ?? '')]);
    const kept = [...inputs].filter((input) => !expand(REMOVED[operation] ?? '').includes(input));
    if (kept.length > 0) console.log([operation, ...grouped(kept)].join('\n  '));
  }
