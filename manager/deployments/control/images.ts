import { codeOf, messageOf } from '#proto/base/errors.ts';
import { Findings } from '#proto/text/deployment-problems.ts';
import type { Caller } from '#proto/types/access/caller.ts';
import { dataMountsOf } from '#proto/types/dangers.ts';
import { parseImageName, pinnedName } from '#proto/types/image-name.ts';
import type { Service } from '#proto/types/objects.ts';
import { sameValue } from '#proto/types/same-value.ts';
import type { Mount, ServiceSpec } from '#proto/types/specs.ts';
import {
  currentPinWithPlatforms,
  type ImageResolver,
  type PinModules,
  pinExistingImage,
} from '../../control/image-pin.ts';
import { withCheckedContent } from '../../control/images/content.ts';
import { checkImages } from '../../control/images/use.ts';
import { keptAuth, withAuth } from '../../control/registry-auth.ts';
import { servicesOfStack } from '../../orchestrator/stacks.ts';
import type { StoreView } from '../../store/view.ts';
import { NotPulled, type PolicyLookup, pinByPolicy } from './pull-policy.ts';
import { ownerOf, type StackRequest } from './request.ts';

export interface Lookup extends PolicyLookup {
  readonly caller?: Caller;
}

/** Returns the request with the images of all services pinned, side by side. An image that is not found is a problem. */
export async function withPinnedImages(
  view: StoreView,
  request: StackRequest,
  modules: PinModules,
  lookup: Lookup,
): Promise<StackRequest> {
  const { signal, checks, nowMs, ...pin } = lookup;
  const policies = new Map(request.pullPolicies?.map((policy) => [policy.Service, policy]));
  const ofStack = servicesOfStack(view, request.stack).map(({ spec }) => spec.task);
  const findings = new Findings(request.stack);
  const shared = { ...modules, images: sharingLookups(modules.images) };
  const pinned = async (
    requested: ServiceSpec,
  ): Promise<{ spec: ServiceSpec; hasMoved?: boolean; error?: unknown }> => {
    const named = view.services.byName(requested.name);
    const before = named && ownerOf(named.spec) === request.stack ? named : undefined;
    const planned = request.unbuilt.length > 0 ? withLastMounts(requested, before) : requested;
    const givenAuth = requested.task.container.registryAuth;
    const spec = withAuth(planned, givenAuth ?? keptAuth(before?.spec, requested, pin.caller));
    if (request.unbuilt.includes(spec.name)) return { spec: withLastBuild(spec, before) };
    try {
      await checkImages({ before, spec, givenAuth }, modules, signal, pin);
      const [policy, { image }] = [policies.get(spec.name), spec.task.container];
      const kept =
        policy && (await pinByPolicy({ policy, image, own: before?.spec.task, ofStack }, modules, lookup));
      const found = kept
        ? { task: { ...spec.task, pinned: kept }, warnings: [] }
        : await pinExistingImage(before, spec.task, shared, signal, pin);
      const change = { ...found, before, nodes: view.nodes.all() };
      const { task, warnings } = await withCheckedContent(change, { ...modules, ...pin, signal });
      if (!kept && task.pinned && warnings.length === 0) checks.record(task.pinned, nowMs);
      for (const text of warnings) findings.warn({}, text);
      const next = { ...spec, task };
      return {
        spec: next,
        hasMoved: !policy && (await hasMovedInRegistry(before?.spec, next, modules, signal)),
      };
    } catch (error) {
      signal.throwIfAborted();
      return { spec, error };
    }
  };
  const results = await Promise.all(request.services.map(pinned));
  for (const { spec, error } of results)
    if (error !== undefined) findings.add({ service: spec.name, key: 'image' }, notFound(spec, error));
  const found = results.filter(({ spec, error }) => policies.has(spec.name) && error === undefined);
  return {
    ...request,
    ...(policies.size > 0 && { foundByPolicy: found.map(({ spec }) => spec.name) }),
    movedTags: results.filter(({ hasMoved }) => hasMoved).map(({ spec }) => spec.name),
    services: results.map(({ spec }) => spec),
    problems: [...request.problems, ...findings.problems],
    warnings: [...request.warnings, ...findings.warnings],
  };
}

/** Returns the image that a service with data runs, if its tag now names another. Images that a deployment builds have digests. */
export function imageBeforeMove(before: ServiceSpec | undefined, after: ServiceSpec): string | undefined {
  const { container, pinned } = after.task;
  const name = parseImageName(container.image);
  if (!before || !name || name.digest !== undefined || !pinned || dataMountsOf(after).length === 0)
    return undefined;
  const running = currentPinWithPlatforms(before.task, name)?.image;
  return running && parseImageName(running)?.digest !== parseImageName(pinned.image)?.digest
    ? running
    : undefined;
}

/** A tag that someone has set on a manager was moved on purpose. */
async function hasMovedInRegistry(
  before: ServiceSpec | undefined,
  after: ServiceSpec,
  { images }: PinModules,
  signal: AbortSignal,
): Promise<boolean> {
  if (imageBeforeMove(before, after) === undefined) return false;
  const own = await images.builtTags?.(after.task.container.image, signal, 'manager');
  return !own?.length;
}

/** Returns the spec with the digest that the service runs under the same tag, so that a plan shows only changes that are certain. */
function withLastBuild(spec: ServiceSpec, before: Service | undefined): ServiceSpec {
  if (
    before === undefined ||
    !sameValue(before.spec.task.placement?.platforms, spec.task.placement?.platforms)
  )
    return spec;
  const { container, pinned } = before.spec.task;
  if (!isBuildOf(container.image, spec.task.container.image)) return spec;
  const task = { ...spec.task, container: { ...spec.task.container, image: container.image } };
  return { ...spec, task: { ...task, ...(pinned && { pinned }) } };
}

/** Like `withLastBuild`, for the images that the tasks mount. */
function withLastMounts(spec: ServiceSpec, before: Service | undefined): ServiceSpec {
  const { container } = spec.task;
  if (container.mounts === undefined) return spec;
  const last = (before?.spec.task.container.mounts ?? []).flatMap(({ source }) => source ?? []);
  const mounts = container.mounts.map((mount): Mount => {
    const source = last.find((image) => mount.type === 'image' && isBuildOf(image, mount.source ?? ''));
    return source === undefined ? mount : { ...mount, source };
  });
  return { ...spec, task: { ...spec.task, container: { ...container, mounts } } };
}

/** Whether `image` is `tag` with a digest added. */
function isBuildOf(image: string, tag: string): boolean {
  const [name, digest] = [parseImageName(tag), parseImageName(image)?.digest];
  return (
    name !== undefined &&
    name.digest === undefined &&
    digest !== undefined &&
    pinnedName(name, digest) === image
  );
}

function notFound({ task }: ServiceSpec, error: unknown): string {
  if (codeOf(error) === 'FORBIDDEN') return messageOf(error);
  if (error instanceof NotPulled) return `image ${task.container.image} ${error.message}`;
  return `image ${task.container.image} was not found on the nodes or in its registry: ${messageOf(error)}. Check its name, build it, or log in to its registry`;
}

/** Returns a resolver that looks each name up once, so that all services with one tag get the same digest. */
function sharingLookups(images: ImageResolver): ImageResolver {
  const lookups = new Map<string, ReturnType<ImageResolver['resolve']>>();
  return {
    resolve(reference, auth, signal, via) {
      const key = JSON.stringify([reference, auth]);
      return lookups.getOrInsertComputed(key, () => images.resolve(reference, auth, signal, via));
    },
  };
}
