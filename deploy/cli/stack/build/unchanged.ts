import type { BaseJson, BuildsRequest, BuiltService } from '#proto/api/stacks.ts';
import { parseImageName, pinnedName } from '#proto/types/image-name.ts';
import { credentialsFor } from '../registry-credentials.ts';
import type { StackClient } from '../stack-client.ts';
import { hashOf, type Sources } from './sources.ts';

/* Compares the sources of a service's images with the label that the deployment of those images has written. */

/** A service that runs or mounts images of the stack's builds. */
export interface Consumer {
  readonly name: string;
  /** The targets of the mounts whose images are built. */
  readonly targets: readonly string[];
  readonly runsBuild: boolean;
  readonly sources: Sources | undefined;
  /** Returns the same sources as other clients have read them. */
  readonly otherSources: () => readonly (Sources | undefined)[];
}

type ServiceImages = Pick<BuiltService, 'Image' | 'Mounts'>;

export interface Comparison {
  /** By the full name of the service. */
  readonly present: ReadonlyMap<string, BuiltService>;
  /** The services whose images were built from the present sources, and are still on a node. */
  readonly unchanged: ReadonlySet<string>;
  /** Returns the label for images that are built now; undefined if their sources are not known. */
  labelOf(consumer: Consumer, images: ServiceImages): string | undefined;
  /** Returns the tags that a build reads now, as `NAME:TAG@DIGEST`. Call it only if `labelOf` knows the sources. */
  basesOf(consumer: Consumer): string[];
}

/** Digests by `keyOf`; undefined if the manager could not tell what a build would get from the image. */
type Digests = ReadonlyMap<string, string | undefined>;

export const NOT_COMPARED: Comparison = {
  present: new Map(),
  unchanged: new Set(),
  labelOf: () => undefined,
  basesOf: () => [],
};

export async function compareSources(
  stack: Pick<StackClient, 'ask'>,
  consumers: readonly Consumer[],
): Promise<Comparison> {
  const { present, digests } = await ask(stack, basesOf(consumers));
  const candidates = consumers.filter((consumer) => {
    const service = present.get(consumer.name);
    if (service === undefined || !isStored(consumer, service)) return false;
    const fits = (sources: Sources | undefined): boolean =>
      service.Sources.startsWith(`${filesPart({ ...consumer, sources }, service)}-`);
    return fits(consumer.sources) || consumer.otherSources().some(fits);
  });
  const hasBases = ({ name, sources }: Consumer, known: Digests): boolean =>
    present.get(name)?.Sources.endsWith(`-${basesPart(sources, known)}`) === true;
  const doubtful = candidates.filter((consumer) => !hasBases(consumer, digests));
  const newest = new Map([...digests, ...(await newestDigests(stack, basesOf(doubtful)))]);
  const unchanged = candidates.filter((each) => hasBases(each, digests) || hasBases(each, newest));
  const labelOf: Comparison['labelOf'] = (consumer, images) => {
    const bases = basesPart(consumer.sources, digests);
    return bases && `${filesPart(consumer, images)}-${bases}`;
  };
  const names = new Set(unchanged.map(({ name }) => name));
  return { present, unchanged: names, labelOf, basesOf: ({ sources }) => pinnedBases(sources, digests) };
}

/** A base that the Dockerfile names by its digest cannot move. */
function pinnedBases(sources: Sources | undefined, digests: Digests): string[] {
  const pinned = (sources?.bases ?? []).flatMap((base) => {
    const [name, digest] = [parseImageName(base.Image), digests.get(keyOf(base))];
    return name && digest && name.digest === undefined ? pinnedName(name, digest) : [];
  });
  return [...new Set(pinned)];
}

function isStored({ runsBuild, targets }: Consumer, { Image, Mounts, Stored }: BuiltService): boolean {
  const images = [...(runsBuild ? [Image] : []), ...targets.map((target) => Mounts[target] ?? '')];
  return images.every((image) => Stored.includes(image));
}

/** The images count, so that the label no longer fits after `docker service update --image`. */
function filesPart({ sources, runsBuild, targets }: Consumer, { Image, Mounts }: ServiceImages): string {
  return hashOf([sources?.hash, runsBuild && Image, targets.map((target) => [target, Mounts[target]])]);
}

function basesPart(sources: Sources | undefined, digests: Digests): string | undefined {
  const found = sources?.bases.map((base) => digests.get(keyOf(base)));
  return found === undefined || found.includes(undefined) ? undefined : hashOf([...new Set(found)]);
}

/**
 * Returns what registries have now for images that a build would not pull. A service that was built on these, through another
 * manager or by a deployer, must not go back to the older copy on this manager.
 */
async function newestDigests(stack: Pick<StackClient, 'ask'>, bases: readonly BaseJson[]): Promise<Digests> {
  const local = bases.filter(({ Pull }) => !Pull);
  const pulled = local.map((base) => ({ ...base, Pull: true }));
  const answer = local.length === 0 ? undefined : await ask(stack, pulled);
  const found = local.map(
    (base) => [keyOf(base), answer?.digests.get(keyOf({ ...base, Pull: true }))] as const,
  );
  return new Map(found.filter(([, digest]) => digest !== undefined));
}

async function ask(
  stack: Pick<StackClient, 'ask'>,
  Bases: readonly BaseJson[],
): Promise<{ readonly present: Comparison['present']; readonly digests: Digests }> {
  const { byImage } = await credentialsFor(Bases.map(({ Image }) => Image));
  const body: BuildsRequest = { Bases, RegistryAuth: Object.fromEntries(byImage) };
  const { Services, Digests } = await stack.ask('POST /shoal/stacks/{name}/builds', { body });
  const digests = new Map(Bases.map((base, at) => [keyOf(base), Digests[at] || undefined]));
  return { present: new Map(Object.entries(Services)), digests };
}

function basesOf(consumers: readonly Consumer[]): BaseJson[] {
  const all = consumers.flatMap(({ sources }) => sources?.bases ?? []);
  return [...new Map(all.map((base) => [keyOf(base), base])).values()];
}

function keyOf({ Image, Pull }: BaseJson): string {
  return `${Image} ${Pull}`;
}
