import { fieldNames, type JsonObject } from '#proto/http/json-names.ts';

/*
 * Removes fields that the client's API version does not have yet. Docker ignores them too.
 */

type Json = unknown;
type Path = readonly string[];

const CONTAINER = ['TaskTemplate', 'ContainerSpec'];

/**
 * Each field with the minor API version that introduced it. `*` stands for every item of a list. Swap settings are not
 * listed although they came with API 1.52: Shoal's own client sends them with API 1.51.
 */
const SINCE: readonly (readonly [minor: number, path: Path])[] = [
  [46, [...CONTAINER, 'OomScoreAdj']],
  [46, [...CONTAINER, 'Mounts', '*', 'TmpfsOptions', 'Options']],
  [44, [...CONTAINER, 'Privileges', 'Seccomp']],
  [44, [...CONTAINER, 'Privileges', 'AppArmor']],
  [44, [...CONTAINER, 'Privileges', 'NoNewPrivileges']],
  [44, [...CONTAINER, 'Healthcheck', 'StartInterval']],
  [41, [...CONTAINER, 'CapabilityAdd']],
  [41, [...CONTAINER, 'CapabilityDrop']],
  [41, [...CONTAINER, 'Ulimits']],
  [41, ['TaskTemplate', 'Resources', 'Limits', 'Pids']],
  [41, ['Mode', 'ReplicatedJob']],
  [41, ['Mode', 'GlobalJob']],
  [40, [...CONTAINER, 'Sysctls']],
  [40, ['TaskTemplate', 'Placement', 'MaxReplicas']],
];

/** Returns the body of a service request without fields newer than API version 1.`minor`. */
export function withoutLaterFields(body: Json, minor: number): Json {
  return SINCE.filter(([since]) => minor < since).reduce((json, [, path]) => without(json, path), body);
}

function without(json: Json, [name, ...rest]: Path): Json {
  if (typeof json !== 'object' || json === null || name === undefined) return json;
  if (Array.isArray(json)) return name === '*' ? json.map((item) => without(item, rest)) : json;
  const fields = fieldNames([name])(json as JsonObject);
  if (!(name in fields)) return json;
  const { [name]: found, ...others } = fields;
  return rest.length === 0 ? others : { ...others, [name]: without(found, rest) };
}
