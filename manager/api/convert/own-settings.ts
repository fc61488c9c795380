import { OWN_SETTINGS } from '#proto/api/specs/container-spec.ts';
import { withStoredOrigins } from '#proto/types/file-origins.ts';
import type { ContainerSpec, SecretOrConfigReference, ServiceSpec } from '#proto/types/specs.ts';

/*
 * Docker's client reads a spec into types that lack Shoal's own settings, and sends it back without them, so its updates keep
 * these settings. Any other client removes a setting by leaving it out.
 */

const OWN_KEYS = Object.keys(OWN_SETTINGS) as (keyof typeof OWN_SETTINGS)[];

interface CompletedSpec {
  readonly spec: ServiceSpec;
  /** The fields of the Engine API that the request lacked, and that stay. */
  readonly kept: readonly string[];
}

/** Returns the spec of an update with the settings of `stored` that its client has dropped. */
export function withDroppedSettings(spec: ServiceSpec, stored: ServiceSpec, userAgent = ''): CompletedSpec {
  const [given, before] = [spec.task.container, stored.task.container];
  const isDocker = userAgent.startsWith('Docker-Client/');
  const dropped = isDocker ? OWN_KEYS.filter((key) => key in before && !(key in given)) : [];
  const container: ContainerSpec = {
    ...given,
    ...Object.fromEntries(dropped.map((key) => [key, before[key]])),
    ...(given.secrets && { secrets: withVariables(given.secrets, before.secrets ?? []) }),
  };
  const completed = { ...spec, task: { ...spec.task, container } };
  return {
    spec: isDocker ? withStoredOrigins(completed, stored) : completed,
    kept: dropped.map((key) => OWN_SETTINGS[key][0]),
  };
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
