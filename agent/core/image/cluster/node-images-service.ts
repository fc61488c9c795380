import { codeOf, FAILURES, messageOf } from '#proto/base/errors.ts';
import { registryAuth } from '#proto/convert/container-spec.ts';
import type { Implementation } from '#proto/rpc/types.ts';
import type { Images } from '../images.ts';

export interface NodeImagesOpts {
  /** False if the node's tasks are no containers (`--executor mock`), so that they need no images. */
  readonly runsContainers: boolean;
}

/** Lets managers put images on this node (proto/images.proto). */
export function nodeImagesService(opts: NodeImagesOpts, images: Images): Implementation<'NodeImages'> {
  return {
    async fetch({ image, auth }, { signal }) {
      if (!opts.runsContainers) return {};
      try {
        await images.ensure(image, auth ? registryAuth.fromWire(auth) : undefined, signal);
        await images.store.unpacked(images.store.find(image));
        return {};
      } catch (error) {
        signal.throwIfAborted();
        return { error: messageOf(error), maySucceedLater: FAILURES[codeOf(error)].retry };
      }
    },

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
