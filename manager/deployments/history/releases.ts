import type { BlobJson, ReleasedService, ReleaseView } from '#proto/api/releases.ts';
import { ShoalError } from '#proto/base/errors.ts';
import type { Caller } from '#proto/types/access/caller.ts';
import { CLUSTER_DOMAIN } from '#proto/types/access/image-names.ts';
import { BASES_LABEL } from '#proto/types/build-bases.ts';
import { parseImageName, registryOf } from '#proto/types/image-name.ts';
import type { Service } from '#proto/types/objects.ts';
import { sameValue } from '#proto/types/same-value.ts';
import { isOneOff, volumeSettingsOf } from '#proto/types/settings/read.ts';
import { type ServiceSpec, withPinnedImage } from '#proto/types/specs.ts';
import { type ImageResolver, inTime, type PinModules, RESOLVE_MS_MAX } from '../../control/image-pin.ts';
import { isUpdating } from '../../orchestrator/rollout/readiness.ts';
import { isPaused } from '../../orchestrator/service-state.ts';
import { isOfShoalDeploy, servicesOfStack } from '../../orchestrator/stacks.ts';
import type { StoreView } from '../../store/view.ts';
import { imagesOf } from '../plan/images/uses.ts';
import { type Declaration, declarationsOf } from './declarations.ts';
import { driftOf } from './drift.ts';
import { stackNotFound } from './history.ts';

interface Asking {
  readonly view: StoreView;
  readonly stack: string;
  readonly caller: Caller;
  readonly signal: AbortSignal;
}

/** Gives the images of a stack to a client that deploys them elsewhere. Works on every manager. */
export class Releases {
  readonly #modules: PinModules;

  constructor(modules: PinModules) {
    this.#modules = modules;
  }

  /** Throws NOT_FOUND for a stack without services. */
  async release({ view, stack, signal }: Asking, asksNodes: boolean): Promise<ReleaseView> {
    const release = releaseOf(view, stack);
    if (!asksNodes) return release;
    const imagesIn = ({ Image, Mounts }: ReleasedService): string[] => [Image, ...Object.values(Mounts)];
    const images = [...new Set(release.Services.flatMap(imagesIn))].filter(digestOf);
    const found = await Promise.all(images.map((image) => this.#isStored(image, signal)));
    const stored = new Set(images.filter((_, at) => found[at]));
    const Services = release.Services.map((each) => ({
      ...each,
      Stored: imagesIn(each).filter((image) => stored.has(image)),
    }));
    return { ...release, Services };
  }

  /**
   * Throws NOT_FOUND unless a service of the stack has the image, or had it before its last update. Throws FORBIDDEN if a member
   * asks for an index that a registry may have written: its entries can name the images of other projects.
   */
  async blobsOf(image: string, { view, stack, caller, signal }: Asking): Promise<BlobJson[]> {
    const used = servicesOfStack(view, stack)
      .flatMap(({ spec, previousSpec }) => [spec, previousSpec ?? spec])
      .flatMap(({ task }) => imagesOf(task))
      .filter((each) => digestOf(each) === image);
    if (used.length === 0)
      throw new ShoalError('NOT_FOUND', `no service of stack ${stack} has the image ${image}`);
    const isTrusted =
      caller.rights.isAdministrator || used.some((each) => registryOf(each) === CLUSTER_DOMAIN);
    if (!isTrusted && (await this.#exports.isIndex(image, signal)))
      throw new ShoalError(
        'FORBIDDEN',
        `only an administrator may copy the multi-platform image ${used[0]}, which no project has built: log in to its registry`,
      );
    const blobs = await this.#exports.blobsOf(image, signal);
    return blobs.map(({ digest, size }) => ({ Digest: digest, Size: size }));
  }

  /** Throws like `blobsOf`, and NOT_FOUND for a blob of another image. */
  async open(image: string, digest: string, asking: Asking): Promise<AsyncIterable<Uint8Array>> {
    const blob = (await this.blobsOf(image, asking)).find(({ Digest }) => Digest === digest);
    if (blob === undefined) throw new ShoalError('NOT_FOUND', `image ${image} has no blob ${digest}`);
    return await this.#exports.open({ digest, size: blob.Size }, asking.signal);
  }

  get #exports(): NonNullable<ImageResolver['exports']> {
    const { exports } = this.#modules.images;
    if (exports === undefined) throw new ShoalError('NOT_IMPLEMENTED', 'this manager has no image store');
    return exports;
  }

  async #isStored(image: string, signal: AbortSignal): Promise<boolean | undefined> {
    const { images, clock } = this.#modules;
    const ask = async (stop: AbortSignal): Promise<boolean | undefined> =>
      await images.isOnNode?.(image, stop);
    return await inTime(ask, RESOLVE_MS_MAX, { clock, signal }).catch(() => void signal.throwIfAborted());
  }
}

function releaseOf(view: StoreView, stack: string): ReleaseView {
  const services = servicesOfStack(view, stack).filter(({ spec }) => !isOneOff(spec));
  const [unfinished] = view.deployments.unfinishedOf(stack);
  if (services.length === 0 && unfinished === undefined) throw stackNotFound(stack);
  const isDeployed = services.some((service) => isOfShoalDeploy(view, service));
  const declared = declarationsOf(view, stack);
  const drift = new Map(driftOf(view, stack).map((each) => [each.Service, each]));
  const Services = services.map((service): ReleasedService => {
    const { name } = service.spec;
    const [Drift, Bases] = [drift.get(name), service.spec.labels?.[BASES_LABEL]];
    return {
      ...{ Name: name, ...namedImagesOf(service.spec) },
      ...(isDeployed && originOf(service, declared.get(name) ?? [])),
      ...((isUpdating(service) || isPaused(service)) && { Doubt: 'updating' }),
      ...(Drift && { Drift }),
      ...(Bases !== undefined && { Bases }),
    };
  });
  return { ...(unfinished && { Unfinished: unfinished.number }), Services };
}

function originOf(
  { spec }: Service,
  declared: readonly Declaration[],
): Pick<ReleasedService, 'Deployment' | 'GitCommit' | 'Doubt'> {
  const { deployment } = declared.findLast((each) => sameValue(digestsOf(each.spec), digestsOf(spec))) ?? {};
  if (deployment === undefined) return { Doubt: 'by-hand' };
  if (deployment.status.result !== 'succeeded') return { Doubt: 'failed' };
  const { gitCommit } = deployment.spec;
  return { Deployment: deployment.number, ...(gitCommit !== undefined && { GitCommit: gitCommit }) };
}

function namedImagesOf({ task }: ServiceSpec): Pick<ReleasedService, 'Image' | 'Mounts'> {
  const { image, mounts = [] } = withPinnedImage(task).container;
  const named = mounts.flatMap(({ type, source, target, volume }) => {
    const mounted = type === 'image' ? source : volumeSettingsOf(volume).filesImage;
    return mounted ? [[target, mounted] as const] : [];
  });
  return { Image: image, Mounts: Object.fromEntries(named) };
}

/** A deployment keeps the name under which a service already runs a digest. */
function digestsOf(spec: ServiceSpec): string[] {
  const { Image, Mounts } = namedImagesOf(spec);
  return [Image, ...Object.values(Mounts)].map((image) => digestOf(image) ?? image).sort();
}

function digestOf(image: string): string | undefined {
  return parseImageName(image)?.digest;
}
