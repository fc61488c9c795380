import { serviceSpec } from '#proto/api/specs/service-spec.ts';
import type { FieldChange } from '#proto/api/stacks.ts';
import { credentialHider, type Hider } from '#proto/text/credentials.ts';
import { specDifference } from '#proto/text/spec-difference.ts';
import type { NetworkId } from '#proto/types/ids.ts';
import type { SecretOrConfigReference, ServiceSpec } from '#proto/types/specs.ts';
import { STACK_LABEL } from '#proto/types/stacks.ts';
import { normalSpecOf } from '../../orchestrator/normal-spec.ts';
import type { SecretOrConfigKind } from '../../orchestrator/secret-versions.ts';
import { servicesOfStack } from '../../orchestrator/stacks.ts';
import type { StoreView } from '../../store/view.ts';

/** Returns a function that hides the passwords in a stack's specs, and its secrets, also other versions and external ones. */
export function stackHider(view: StoreView, stack: string, wanted: readonly ServiceSpec[]): Hider {
  const specs = [...wanted, ...servicesOfStack(view, stack).map(({ spec }) => spec)];
  const used = new Set(specs.flatMap(({ task }) => task.container.secrets ?? []).map(({ id }) => id));
  const secrets = [...view.secrets.all()]
    .filter(({ id, spec }) => used.has(id) || spec.labels?.[STACK_LABEL] === stack)
    .map(({ spec }) => Buffer.from(spec.data).toString().trim());
  return credentialHider(
    specs.map((spec) => serviceSpec.encode(spec)),
    secrets,
  );
}

/** Returns the fields in which two specs differ in effect, in order of name. `view` has the objects that they refer to. */
export function fieldChanges(
  view: StoreView,
  before: ServiceSpec,
  after: ServiceSpec,
  hide: Hider,
): FieldChange[] {
  const { removed, added } = specDifference(shownSpec(view, before), shownSpec(view, after));
  const valuesOf = (values: typeof removed, field: string): string[] =>
    values.filter(({ path }) => path.join('.') === field).map(({ value }) => hide(field, value));
  const fields = new Set([...removed, ...added].map(({ path }) => path.join('.')));
  return [...fields]
    .sort()
    .map((Field) => ({ Field, Removed: valuesOf(removed, Field), Added: valuesOf(added, Field) }));
}

/** Returns the normal form as JSON, with names in place of ids. */
function shownSpec(view: StoreView, spec: ServiceSpec): unknown {
  const normal = normalSpecOf(spec);
  const { container, networks = [] } = normal.task;
  const { command, args, healthcheck, secrets = [], configs = [] } = container;
  const task = {
    ...normal.task,
    networks: networks.map((each) => ({
      ...each,
      target: view.networks.get(each.target as NetworkId)?.spec.name ?? each.target,
    })),
    container: {
      ...container,
      command: asOneValue(command),
      args: asOneValue(args),
      healthcheck: { ...healthcheck, test: asOneValue(healthcheck?.test) },
    },
  };
  const json = serviceSpec.encode({ ...normal, task }) as { TaskTemplate: { ContainerSpec: object } };
  Object.assign(json.TaskTemplate.ContainerSpec, {
    Secrets: secrets.map((each) => shownReference(view, 'secret', each)),
    Configs: configs.map((each) => shownReference(view, 'config', each)),
  });
  return json;
}

/** The order of a command's words matters, unlike that of other lists. */
function asOneValue(words: readonly string[] | undefined): string[] {
  return words === undefined ? [] : [JSON.stringify(words)];
}

/** Names the version, such as `shop_key.2`, and where the container gets it. */
function shownReference(
  view: StoreView,
  kind: SecretOrConfigKind,
  { id, target, environment, origin }: SecretOrConfigReference,
): string {
  const name = view[`${kind}s`].get(id)?.spec.name ?? id;
  if (environment !== undefined) return `${name} as environment variable ${environment.name}`;
  if (target === undefined) return name;
  const { uid, gid, mode } = origin && !origin.writable ? origin : target;
  return `${name} at ${target.name} (${uid}:${gid}, mode ${mode.toString(8)}${origin?.writable ? ', writable' : ''})`;
}
