import { isJsonObject } from '#proto/base/json.ts';
import { fieldNames } from '#proto/http/json-names.ts';
import type { ContainerSpec, SecretOrConfigReference, ServiceSpec } from '#proto/types/specs.ts';
import { OWN_SETTINGS } from './container-spec.ts';

/*
 * Docker's client reads a spec into types that lack Shoal's own settings, and sends it back without them. An update keeps
 * these settings unless its request shows that the client knows them.
 */

const OWN_KEYS = Object.keys(OWN_SETTINGS) as (keyof typeof OWN_SETTINGS)[];

/** Returns the spec of an update with the settings of `stored` that its client has dropped. `body` is the request's JSON. */
export function withDroppedSettings(spec: ServiceSpec, body: unknown, stored: ServiceSpec): ServiceSpec {
  const [given, before] = [spec.task.container, stored.task.container];
  const container = {
    ...given,
    ...(namesOwnSetting(body) ? {} : ownSettingsOf(before)),
    ...(given.secrets && { secrets: withVariables(given.secrets, before.secrets ?? []) }),
  };
  return { ...spec, task: { ...spec.task, container } };
}

function namesOwnSetting(body: unknown): boolean {
  const container = fieldOf(fieldOf(body, 'TaskTemplate'), 'ContainerSpec');
  return Object.values(OWN_SETTINGS).some(([name]) => fieldOf(container, name) !== undefined);
}

function fieldOf(json: unknown, name: string): unknown {
  return isJsonObject(json) ? fieldNames([name])(json)[name] : undefined;
}

function ownSettingsOf(container: ContainerSpec): Partial<ContainerSpec> {
  return Object.fromEntries(OWN_KEYS.filter((key) => key in container).map((key) => [key, container[key]]));
}

/** Gives each reference without a target the next variable that its secret had. */
function withVariables(
  given: readonly SecretOrConfigReference[],
  before: readonly SecretOrConfigReference[],
): SecretOrConfigReference[] {
  const variables = Map.groupBy(
    before.filter(({ environment }) => environment !== undefined),
    ({ id }) => id,
  );
  return given.map((reference) => {
    if (reference.target?.name || reference.environment) return reference;
    return variables.get(reference.id)?.shift() ?? reference;
  });
}
