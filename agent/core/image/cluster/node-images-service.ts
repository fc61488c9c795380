import { codeOf, FAILURES, invalid, messageOf } from '#proto/base/errors.ts';
import { containerSpec, registryAuth } from '#proto/convert/container-spec.ts';
import type { FetchImageReply } from '#proto/gen/shoal.ts';
import type { Implementation } from '#proto/rpc/types.ts';
import type { ContainerSpec } from '#proto/types/specs.ts';
import { authForMounted } from '#proto/types/volumes/mounted-images.ts';
import type { Images } from '../images.ts';

export interface NodeImagesOpts {
  /** False if the node's tasks are no containers (`--executor mock`), so that they need no images. */
  readonly runsContainers: boolean;
}

interface Folders {
  rewrite(
    container: ContainerSpec,
    ensure: (image: string) => Promise<void>,
    isRestored: boolean,
  ): Promise<void>;
}

/** Lets managers put images on this node (proto/images.proto). */
export function nodeImagesService(
  opts: NodeImagesOpts,
  images: Images,
  folders: Folders,
): Implementation<'NodeImages'> {
  const attempt = async (
    signal: AbortSignal,
    work: () => Promise<void>,
  ): Promise<Partial<FetchImageReply>> => {
    try {
      if (opts.runsContainers) await work();
      return {};
    } catch (error) {
      signal.throwIfAborted();
      return { error: messageOf(error), maySucceedLater: FAILURES[codeOf(error)].retry };
    }
  };
  return {
    fetch: ({ image, auth }, { signal }) =>
      attempt(signal, async () => {
        await images.ensure(image, auth ? registryAuth.fromWire(auth) : undefined, signal);
        await images.store.unpacked(images.store.find(image));
      }),

    writeFiles: (request, { signal }) =>
      attempt(signal, async () => {
        if (!request.container) throw invalid('expected the container whose files to write');
        const container = containerSpec.fromWire(request.container);
        const ensure = (image: string) => images.ensure(image, authForMounted(image, container), signal);
        await folders.rewrite(container, ensure, request.isRestored);
      }),

    async keep({ copy, auth }, { signal }) {
      const login = auth ? registryAuth.fromWire(auth) : undefined;
      const needsNoCopy =
        login !== undefined && (!opts.runsContainers || (await images.isPublic(copy, signal)));
      if (copy !== '' && !needsNoCopy) await images.keepCopy(copy, signal, login);
      await images.kept.refresh();
      return { kept: images.kept.digests(), inRegistry: images.registries.recentDigests(), needsNoCopy };
    },
  };
}
