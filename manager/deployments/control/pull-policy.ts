import type { PullPolicyJson } from '#proto/api/stacks.ts';
import { parseImageName, pinnedName } from '#proto/types/image-name.ts';
import type { PinnedImage, TaskSpec } from '#proto/types/specs.ts';
import {
  currentPinWithPlatforms,
  inTime,
  type PinModules,
  pinnedImage,
  RESOLVE_MS_MAX,
} from '../../control/image-pin.ts';

const TAG_CHECKS_MAX = 10_000;

/** When a tag was last found to have a digest. Each manager has its own in memory, so it may ask the registry earlier than it must. */
export class TagChecks {
  readonly #atMs = new Map<string, number>();

  record({ image }: PinnedImage, nowMs: number): void {
    this.#atMs.delete(image);
    this.#atMs.set(image, nowMs);
    const [oldest = ''] = this.#atMs.keys();
    if (this.#atMs.size > TAG_CHECKS_MAX) this.#atMs.delete(oldest);
  }

  ageMs({ image }: PinnedImage, nowMs: number): number {
    return nowMs - (this.#atMs.get(image) ?? -Infinity);
  }
}

/** The policy gives no image. The message continues a sentence that begins with the image. */
export class NotPulled extends Error {}

interface Wanted {
  readonly policy: PullPolicyJson;
  readonly image: string;
  /** What the service runs now, and what all services of its stack run. */
  readonly own: TaskSpec | undefined;
  readonly ofStack: readonly TaskSpec[];
}

export interface PolicyLookup {
  readonly signal: AbortSignal;
  /** Id of the manager that got the request, if it was forwarded. */
  readonly via?: string;
  readonly checks: TagChecks;
  readonly nowMs: number;
}

/** Returns the image that a policy takes without the registry; undefined if that is to be asked. Throws if neither may give one. */
export async function pinByPolicy(
  { policy, image, own, ofStack }: Wanted,
  { images, clock }: PinModules,
  { signal, via, checks, nowMs }: PolicyLookup,
): Promise<PinnedImage | undefined> {
  const name = parseImageName(image);
  if (name === undefined) return undefined;
  const found = await inTime(
    async (stop) => await images.resolveInCluster?.(image, stop, via),
    RESOLVE_MS_MAX,
    { clock, signal },
  );
  const stored = found && pinnedImage(pinnedName(name, found.digest), found.platforms);
  const isSetByUser = found !== undefined && !found.mayHaveMoved && name.digest === undefined;
  if (policy.OrBuild && (isSetByUser || own?.container.image.includes('@')))
    throw new NotPulled('comes from an earlier build: build it again');
  const running = [...(own ? [own] : []), ...ofStack]
    .flatMap((task) => currentPinWithPlatforms(task, name) ?? [])
    .find((pin) => pin.image.endsWith(name.digest ?? ''));
  // A tag that a manager has pulled, perhaps for another stack, replaces no running image. One that was built or loaded does.
  const present = isSetByUser ? stored : (running ?? stored);
  if (present === undefined && policy.Policy === 'never')
    throw new NotPulled(
      'is on no manager, and its pull policy forbids a pull: build or load it on a manager, or deploy with "--pull missing"',
    );
  return present && checks.ageMs(present, nowMs) <= ageMsMax(policy) ? present : undefined;
}

function ageMsMax({ Policy, Seconds = 0 }: PullPolicyJson): number {
  if (Policy === 'refresh') return Seconds * 1_000;
  return Policy === 'always' ? -Infinity : Infinity;
}
