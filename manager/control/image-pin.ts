import { type Clock, timerWithoutStalls } from '#proto/base/clock.ts';
import { codeOf, messageOf, refused, subcodeOf } from '#proto/base/errors.ts';
import type { Log } from '#proto/base/log.ts';
import type { Caller } from '#proto/types/access/caller.ts';
import { dataMountsOf } from '#proto/types/dangers.ts';
import { type ImageName, parseImageName, pinnedName } from '#proto/types/image-name.ts';
import type { Service } from '#proto/types/objects.ts';
import { sameValue } from '#proto/types/same-value.ts';
import type { PinnedImage, Platform, RegistryAuth, ServiceSpec, TaskSpec } from '#proto/types/specs.ts';
import type { DeclaredImage } from '../orchestrator/one-offs/data-access.ts';
import { withAuth } from './registry-auth.ts';

/** The digest and platforms that an image name currently refers to. */
interface ResolvedImage {
  readonly digest: string;
  readonly platforms: readonly { readonly architecture: string; readonly os: string }[];
  /** Warns the user that the digest comes from a node's local tag instead of the registry. */
  readonly warning?: string;
  /** Why the registry gave no answer. */
  readonly registryError?: string;
  /** The digest is a cached answer of the registry from `taggedAtMs`; the tag may have moved since. */
  readonly mayHaveMoved?: boolean;
  readonly taggedAtMs?: number;
}

interface ImageBlob {
  readonly digest: string;
  readonly size: number;
}

/** Resolves an image name through this node, other nodes and the registry. */
export interface ImageResolver {
  /** Reads images from the nodes by their digests. */
  readonly exports?: {
    blobsOf(digest: string, signal: AbortSignal): Promise<readonly ImageBlob[]>;
    isIndex(digest: string, signal: AbortSignal): Promise<boolean>;
    open(blob: ImageBlob, signal: AbortSignal): Promise<AsyncIterable<Uint8Array>>;
  };
  resolve(reference: string, auth?: RegistryAuth, signal?: AbortSignal, via?: string): Promise<ResolvedImage>;
  /** Returns the image that a manager has with this tag, or any node with this digest. No registry is asked. */
  resolveInCluster?(reference: string, signal: AbortSignal, via?: string): Promise<ResolvedImage | undefined>;
  /** Returns the paths of `VOLUME` in an image (`name@digest`). */
  volumesOf?(reference: string, auth?: RegistryAuth, signal?: AbortSignal): Promise<readonly string[]>;
  declaredBy?(reference: string, auth?: RegistryAuth, signal?: AbortSignal): Promise<DeclaredImage>;
  /** Returns the warning that `resolve` gives if only a worker's local tag maps `reference` to this digest. */
  workerWarning?(
    reference: string,
    digest: string,
    auth?: RegistryAuth,
    signal?: AbortSignal,
  ): Promise<string | undefined>;
  /** Whether a node that answers has this `name@digest`. */
  isOnNode?(reference: string, signal: AbortSignal): Promise<boolean>;
  /** Returns the tags of this name that nodes of a role have set by a build, an upload or by hand. This node's has no `holderId`. */
  builtTags?(
    reference: string,
    signal: AbortSignal,
    role: 'manager' | 'worker',
  ): Promise<readonly { readonly holderId?: string; readonly taggedAtMs?: number }[]>;
  /** Returns the digest that a build on this node would get for a name in FROM; undefined if only the build can tell. */
  baseDigest?(
    name: string,
    opts: {
      readonly project: string | undefined;
      readonly pull: boolean;
      readonly auth: RegistryAuth | undefined;
      readonly signal: AbortSignal;
    },
  ): Promise<string | undefined>;
  /** Throws FORBIDDEN unless the image is of a project that `isOwn` accepts, is shared, or its registry gives it to `auth`. */
  checkUse?(
    reference: string,
    opts: {
      readonly isOwn: (project: string) => boolean;
      readonly auth: RegistryAuth | undefined;
      readonly signal: AbortSignal;
      readonly via: string | undefined;
    },
  ): Promise<void>;
  /** Throws FORBIDDEN if nodes have content of an image (`name@digest`) that its registry only names. */
  checkContent?(
    reference: string,
    opts: {
      readonly auth: RegistryAuth | undefined;
      readonly platforms: ResolvedImage['platforms'];
      readonly signal: AbortSignal;
    },
  ): Promise<void>;
}

export interface PinModules {
  readonly images: ImageResolver;
  readonly clock: Pick<Clock, 'timer'>;
  readonly log: Log;
}

export interface PinRequest {
  /** Absent if the daemon acts by itself. */
  readonly caller?: Caller;
  /** Id of the manager that got the request, if it was forwarded. */
  readonly via?: string;
  /**
   * How to treat a tag without a digest in an update. `named`: the user specified the image. `unnamed`: the user did not.
   * `untold`: unknown, because the client resolves no tags and sends the same request in both cases. `unpinned`: the user
   * wants each node to resolve the tag, also for a new service.
   */
  readonly image?: 'named' | 'unnamed' | 'untold' | 'unpinned';
  /** The client prints Docker's warning itself if it cannot resolve an image. */
  readonly clientWarns?: boolean;
}

/** About half of the time that Docker clients wait for an answer. */
export const RESOLVE_MS_MAX = 15_000;
/** Timeout of a lookup that can only produce a warning. Longer than the registry timeout for a tag that is cached. */
const CHECK_MS_MAX = 8_000;

export interface PinnedTask {
  readonly task: TaskSpec;
  readonly warnings: readonly string[];
}

interface Context extends PinModules, PinRequest {
  readonly signal: AbortSignal | undefined;
}

type Before = Pick<Service, 'spec' | 'update' | 'updatedAtMs'>;

type Outcome = { readonly found: ResolvedImage; readonly pinned: PinnedImage } | { readonly error: unknown };

/**
 * Adds the image's current digest and platforms to the task spec; the image name that the client sent stays. If the
 * image cannot be resolved, returns the spec unchanged with Docker's warning. Throws if only a worker has the tag and it may
 * not be used: a task on that worker would run it.
 */
export async function pinImage(
  task: TaskSpec,
  modules: PinModules,
  signal?: AbortSignal,
  request: PinRequest = {},
): Promise<PinnedTask> {
  const context = { ...modules, ...request, signal };
  const name = parseImageName(task.container.image);
  if (name === undefined || request.image === 'unpinned') return { task, warnings: [] };
  if (name.digest !== undefined) return { task, warnings: await workerWarnings(task, name, context) };
  const outcome = await resolve(task, name, RESOLVE_MS_MAX, context);
  refuseWorkerTag(outcome);
  return withOutcome(task, outcome, context);
}

/**
 * Pins the image of an updated service. The tag is resolved again if the user specified the image, or if the update replaces
 * the tasks anyway (Docker also pulls the tag for new containers). Otherwise the current digest stays. A service with data
 * gets another image only if the user has specified it. Throws like `pinImage` if the tag is new to the service.
 */
export async function repinImage(
  before: Before,
  after: ServiceSpec,
  modules: PinModules,
  signal?: AbortSignal,
  request: PinRequest = {},
): Promise<PinnedTask> {
  const [was, { task }, context] = [before.spec.task, after, { ...modules, ...request, signal }];
  const name = parseImageName(task.container.image);
  if (name === undefined) return { task, warnings: [] };
  // A deployment also pins an image with a digest, to learn its platforms.
  if (name.digest !== undefined && was.container.image === task.container.image)
    return { task: { ...task, ...(was.pinned && { pinned: was.pinned }) }, warnings: [] };
  if (name.digest !== undefined || request.image === 'unpinned')
    return await pinImage(task, modules, signal, request);
  const current = currentPin(was, name);
  const isAsked = asksForImage(before, after, request);
  const isGuarded = !isAsked && dataMountsOf(before.spec).length > 0;
  const replacesTasks = !sameValue(runPart(was), runPart(task));
  if (!isAsked && (!replacesTasks || (isGuarded && request.image === 'unnamed'))) {
    if (current === undefined) return { task, warnings: [] };
    const warnings = request.image === 'untold' ? await movedWarnings(task, name, current, context) : [];
    return { task: { ...task, pinned: current }, warnings };
  }
  const outcome = await resolve(task, name, RESOLVE_MS_MAX, context);
  if (current === undefined && !hasTag(was, name)) refuseWorkerTag(outcome);
  const result =
    current !== undefined && isOlderThan(before.updatedAtMs, outcome)
      ? { task: { ...task, pinned: current }, warnings: [keptWarning(current, outcome)] }
      : withOutcome(task, outcome, context);
  if (isGuarded && current && result.task.pinned) refuseMovedTag(after, current, result.task.pinned);
  const showsDigest = request.image === 'untold' && was.container.image.includes('@');
  return showsDigest ? { ...result, task: withVisibleDigest(result.task) } : result;
}

/**
 * Pins the image for a deployment of a stack, which resolves every tag again. If the lookup fails, a service that has this
 * image already keeps it, with a warning; otherwise the lookup's error is thrown.
 */
export async function pinExistingImage(
  before: Pick<Service, 'spec' | 'updatedAtMs'> | undefined,
  task: TaskSpec,
  modules: PinModules,
  signal: AbortSignal,
  request: PinRequest,
): Promise<PinnedTask> {
  const context = { ...modules, ...request, signal };
  const { image } = task.container;
  const name = parseImageName(image);
  if (name === undefined) return { task, warnings: [] };
  const was = before?.spec.task;
  const current = was && currentPinWithPlatforms(was, name);
  if (current && name.digest !== undefined && current.image.endsWith(name.digest))
    return { task: { ...task, pinned: current }, warnings: [] };
  const isRefresh = before !== undefined && current !== undefined && name.digest === undefined;
  const outcome = await resolve(task, name, isRefresh ? CHECK_MS_MAX : RESOLVE_MS_MAX, context);
  if (isRefresh && isOlderThan(before.updatedAtMs, outcome))
    return { task: { ...task, pinned: current }, warnings: [keptWarning(current, outcome)] };
  if ('error' in outcome && was?.container.image !== image) throw outcome.error;
  if ('error' in outcome || name.digest === undefined) return withOutcome(task, outcome, context);
  return { task: { ...task, pinned: { ...outcome.pinned, image } }, warnings: [] };
}

function refuseWorkerTag(outcome: Outcome): void {
  if ('error' in outcome && subcodeOf(outcome.error) === 'worker-tag') throw outcome.error;
}

/** Whether a spec names this tag, in any spelling. */
function hasTag({ container }: TaskSpec, tag: ImageName): boolean {
  const name = parseImageName(container.image);
  return name !== undefined && name.digest === undefined && pinnedName(name, '') === pinnedName(tag, '');
}

/** Whether the user has asked for the image to which the tag points now. */
function asksForImage({ spec, update }: Before, after: ServiceSpec, { image }: PinRequest): boolean {
  if (image === 'named' || spec.task.container.image !== after.task.container.image) return true;
  // An update without a change has passed `--image` with the same tag, or resumes a paused update.
  const { pinned: _, ...task } = spec.task;
  const isUnchanged = sameValue(withAuth({ ...spec, task }, undefined), withAuth(after, undefined));
  return image === 'untold' && isUnchanged && !update?.state.endsWith('paused');
}

/** A newer image may convert data for good, and keeping the old one may ignore an `--image`. Only the user can choose. */
function refuseMovedTag({ name, task }: ServiceSpec, current: PinnedImage, newest: PinnedImage): void {
  if (current.image === newest.image) return;
  throw refused(
    `service ${name} has data, and its tag ${task.container.image} now points to another image, which may convert the data. Name the image that you mean: --image ${current.image} keeps the present one, and --image ${newest.image} takes the new one`,
  );
}

/** Returns the part of a task spec whose change replaces the tasks. */
function runPart({ pinned: _, placement: __, ...task }: TaskSpec): TaskSpec {
  const { registryAuth: ___, ...container } = task.container;
  return { ...task, container };
}

/** Returns the image with digest that the tasks run, if it has this tag. The managers or the client may have resolved it. */
function currentPin({ pinned, container }: TaskSpec, tag: ImageName): PinnedImage | undefined {
  const current = pinned ?? { image: container.image };
  const name = parseImageName(current.image);
  if (name?.digest === undefined) return undefined;
  return pinnedName(name, name.digest) === pinnedName(tag, name.digest) ? current : undefined;
}

/** Like `currentPin`. A client that has resolved the image itself has written its platforms into the placement. */
export function currentPinWithPlatforms(task: TaskSpec, tag: ImageName): PinnedImage | undefined {
  const current = currentPin(task, tag);
  const platforms = task.pinned === undefined ? task.placement?.platforms : undefined;
  return current && platforms ? { ...current, platforms } : current;
}

/** Whether an image lookup failed, or returned a cached digest from before the spec was written at `writtenAtMs`. */
function isOlderThan(writtenAtMs: number, outcome: Outcome): boolean {
  if ('error' in outcome) return true;
  const { mayHaveMoved = false, taggedAtMs = 0 } = outcome.found;
  return mayHaveMoved && taggedAtMs < writtenAtMs;
}

/**
 * Writes the digest into the image name, like clients that resolve tags themselves. A later update that names only the tag
 * then counts as a change of the spec.
 */
function withVisibleDigest({ pinned, ...task }: TaskSpec): TaskSpec {
  if (pinned === undefined) return task;
  const { image, platforms } = pinned;
  const container = { ...task.container, image };
  return { ...task, container, ...(platforms && { placement: { ...task.placement, platforms } }) };
}

function withOutcome(task: TaskSpec, outcome: Outcome, { clientWarns }: PinRequest): PinnedTask {
  if ('found' in outcome) {
    const { warning } = outcome.found;
    return { task: { ...task, pinned: outcome.pinned }, warnings: warning === undefined ? [] : [warning] };
  }
  if (subcodeOf(outcome.error) === 'worker-tag') {
    const kept = `the service keeps image ${task.container.image} without a digest, so a worker that has this tag runs its own image. On other nodes, ${messageOf(outcome.error)}`;
    return { task, warnings: [kept] };
  }
  // Docker's warning names no cause, such as a broken certificate file of the registry.
  const reasons = codeOf(outcome.error) === 'FAILED_PRECONDITION' ? [messageOf(outcome.error)] : [];
  return { task, warnings: [...(clientWarns ? [] : [warningFor(task.container.image)]), ...reasons] };
}

function keptWarning({ image }: PinnedImage, outcome: Outcome): string {
  const reason = 'error' in outcome ? messageOf(outcome.error) : outcome.found.registryError;
  return `the service keeps image ${image}, which may be outdated. Its tag could not be resolved: ${reason}`;
}

/** Warns if an update keeps the current digest although the tag has or may have moved: the user may expect the new image. */
async function movedWarnings(
  task: TaskSpec,
  name: ImageName,
  current: PinnedImage,
  context: Context,
): Promise<string[]> {
  const outcome = await resolve(task, name, CHECK_MS_MAX, context);
  if ('error' in outcome || outcome.found.mayHaveMoved) return [keptWarning(current, outcome)];
  if (outcome.pinned.image === current.image) return [];
  return [
    `the service keeps image ${current.image}, although its tag now has digest ${outcome.found.digest}: to run that image, update the service with --image ${outcome.pinned.image}`,
  ];
}

/** Warns if the client's digest came from a worker's tag. GET /distribution, where the client got it, cannot warn. */
async function workerWarnings(
  { container }: TaskSpec,
  { name, tag, digest }: ImageName,
  context: Context,
): Promise<string[]> {
  const { images } = context;
  if (tag === undefined || digest === undefined) return [];
  const ask = async (stop: AbortSignal): Promise<string | undefined> =>
    await images.workerWarning?.(`${name}:${tag}`, digest, container.registryAuth, stop);
  // A failed lookup means that a worker's tag is not allowed here, so the user chose the digest: no warning is needed.
  const warning = await inTime(ask, RESOLVE_MS_MAX, context).catch(() => context.signal?.throwIfAborted());
  return warning ? [warning] : [];
}

async function resolve(
  { container }: TaskSpec,
  name: ImageName,
  msMax: number,
  context: Context,
): Promise<Outcome> {
  const { image, registryAuth } = container;
  const { images, via, signal, log } = context;
  try {
    const found = await inTime((stop) => images.resolve(image, registryAuth, stop, via), msMax, context);
    return { found, pinned: pinnedImage(pinnedName(name, found.digest), found.platforms) };
  } catch (error) {
    signal?.throwIfAborted();
    log.warn('cannot pin an image to its digest', { image, err: messageOf(error) });
    return { error };
  }
}

export function pinnedImage(image: string, found: ResolvedImage['platforms']): PinnedImage {
  const platforms = found.filter(({ os }) => os !== '').map(platformOf);
  return { image, ...(platforms.length > 0 && { platforms }) };
}

function platformOf({ architecture, os }: Platform): Platform {
  return { ...(architecture && { architecture }), ...(os && { os }) };
}

/** Runs a lookup, and fails after `msMax` even if the lookup cannot be interrupted. */
export async function inTime<T>(
  work: (signal: AbortSignal) => Promise<T>,
  msMax: number,
  { clock, signal }: Pick<Context, 'clock' | 'signal'>,
): Promise<T> {
  const late = new AbortController();
  const cancel = timerWithoutStalls(clock, msMax, () =>
    late.abort(new Error(`no response in ${msMax / 1000} s`)),
  );
  const stop = signal === undefined ? late.signal : AbortSignal.any([signal, late.signal]);
  const stopped = Promise.withResolvers<never>();
  const onAbort = (): void => stopped.reject(stop.reason);
  stop.addEventListener('abort', onAbort, { once: true });
  try {
    stop.throwIfAborted();
    return await Promise.race([work(stop), stopped.promise]);
  } finally {
    cancel();
    stop.removeEventListener('abort', onAbort);
  }
}

function warningFor(image: string): string {
  return (
    `image ${image} could not be accessed on a registry to record\nits digest. Each node will access ${image} ` +
    'independently,\npossibly leading to different nodes running different\nversions of the image.\n'
  );
}
