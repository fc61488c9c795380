import type { BuiltService } from '#proto/api/stacks.ts';
import { SOURCES_LABEL } from '#proto/api/stacks.ts';
import { messageOf } from '#proto/base/errors.ts';
import type { Caller } from '#proto/types/access/caller.ts';
import { BASES_LABEL } from '#proto/types/build-bases.ts';
import type { Service } from '#proto/types/objects.ts';
import type { RegistryAuth } from '#proto/types/specs.ts';
import { inTime, type PinModules, RESOLVE_MS_MAX } from '../../control/image-pin.ts';
import { buildProjectFor } from '../../control/images/names.ts';
import { servicesOfStack } from '../../orchestrator/stacks.ts';
import type { StoreView } from '../../store/view.ts';
import { imagesOf } from '../plan/images/uses.ts';

export interface WantedBase {
  readonly image: string;
  readonly pull: boolean;
  readonly auth: RegistryAuth | undefined;
}

interface Asking {
  readonly view: StoreView;
  readonly stack: string;
  readonly caller: Caller;
  readonly signal: AbortSignal;
}

/** Tells a client whether it has to build the images of a stack again. Works on every manager. */
export class BuiltImages {
  readonly #modules: PinModules;

  constructor(modules: PinModules) {
    this.#modules = modules;
  }

  /** Returns the services of the stack that have the label, by name. */
  async services({ view, stack, caller, signal }: Asking): Promise<Record<string, BuiltService>> {
    const labelled = servicesOfStack(view, stack).filter(
      ({ spec }) => spec.labels?.[SOURCES_LABEL] || spec.labels?.[BASES_LABEL],
    );
    const images = [...new Set(labelled.flatMap(builtImagesOf))];
    const found = await Promise.all(images.map((image) => this.#isStored(image, signal)));
    const stored = new Set(images.filter((_, at) => found[at]));
    return Object.fromEntries(labelled.map((each) => [each.spec.name, builtService(each, stored, caller)]));
  }

  /** Returns the digest that the caller's build on this manager would start from; undefined if only the build can tell. */
  async baseDigest({ image, ...base }: WantedBase, asking: Asking): Promise<string | undefined> {
    const { view, stack, caller, signal } = asking;
    return await this.#try(image, signal, async (stop) => {
      const project = buildProjectFor(view, stack, caller);
      return await this.#modules.images.baseDigest?.(image, { ...base, project, signal: stop });
    });
  }

  /** Returns the ids of the nodes of a role that have built or received images of these stacks: stack by stack, the latest first. */
  async builders(
    stacks: readonly string[],
    role: 'manager' | 'worker',
    { view, signal, nodeId }: Pick<Asking, 'view' | 'signal'> & { readonly nodeId: string },
  ): Promise<string[]> {
    const tagsOf = async (image: string) =>
      (await this.#try(
        image,
        signal,
        async (stop) => await this.#modules.images.builtTags?.(image, stop, role),
      )) ?? [];
    const buildersOf = async (stack: string): Promise<string[]> => {
      const images = new Set(servicesOfStack(view, stack).map(({ spec }) => spec.task.container.image));
      const tags = (await Promise.all([...images].filter((image) => image.includes('@')).map(tagsOf))).flat();
      tags.sort((a, b) => (b.taggedAtMs ?? 0) - (a.taggedAtMs ?? 0));
      return tags.map(({ holderId = nodeId }) => holderId);
    };
    return [...new Set((await Promise.all(stacks.map(buildersOf))).flat())];
  }

  #isStored(image: string, signal: AbortSignal): Promise<boolean | undefined> {
    return this.#try(image, signal, async (stop) => await this.#modules.images.isOnNode?.(image, stop));
  }

  /** After a failure the client builds, and the build reports a cause that lasts. */
  async #try<T>(
    image: string,
    signal: AbortSignal,
    work: (stop: AbortSignal) => Promise<T>,
  ): Promise<T | undefined> {
    const { clock, log } = this.#modules;
    try {
      return await inTime(work, RESOLVE_MS_MAX, { clock, signal });
    } catch (error) {
      signal.throwIfAborted();
      log.debug('cannot look up an image of a build', { image, err: messageOf(error) });
      return undefined;
    }
  }
}

/** The client adds a digest to the names of the images that it builds. */
function builtImagesOf({ spec: { task } }: Service): string[] {
  const { pinned: _, ...written } = task;
  return imagesOf(written).filter((image) => image.includes('@'));
}

function builtService(service: Service, stored: ReadonlySet<string>, { rights }: Caller): BuiltService {
  const { labels, task } = service.spec;
  const mounts = (task.container.mounts ?? []).filter(({ type }) => type === 'image');
  return {
    Sources: labels?.[SOURCES_LABEL] ?? '',
    ...(labels?.[BASES_LABEL] !== undefined && { Bases: labels[BASES_LABEL] }),
    Image: task.container.image,
    Mounts: Object.fromEntries(mounts.map(({ target, source = '' }) => [target, source])),
    Stored: builtImagesOf(service).filter((image) => stored.has(image)),
    IsOfMember: rights.isAdministrator && service.isConfined === true,
  };
}
