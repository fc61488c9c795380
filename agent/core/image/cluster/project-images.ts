import { messageOf, ShoalError } from '#proto/base/errors.ts';
import {
  fullName,
  parseReference,
  type Reference,
  tryParseReference,
  withDefaultTag,
  withoutTagIfDigest,
} from '#proto/image/reference.ts';
import { CLUSTER_DOMAIN, imagePrefixOf, projectOfImage } from '#proto/types/access/image-names.ts';
import { ALL_PROJECTS } from '#proto/types/access/rights.ts';
import type { RegistryAuth, ResolvedImage } from '../../engine.ts';
import type { Registries } from '../../registry/registries.ts';
import type { ImageStore } from '../image-store.ts';
import type { ProofOpts, RegistryProofs } from './registry-proofs.ts';

/*
 * Decides whether a caller who is not an administrator may use an image. What a node has stored never counts: the name must
 * be the caller's, or its registry must give the image to the caller. So a refusal tells nothing about the stored images.
 */

export interface UseOpts {
  /** Whether the images of this project are the caller's. */
  readonly isOwn: (project: string) => boolean;
  readonly auth?: RegistryAuth | undefined;
  readonly signal?: AbortSignal | undefined;
  /** Id of the manager that got the user's request, if that is another node. */
  readonly via?: string | undefined;
}

interface UseModules {
  readonly store: Pick<ImageStore, 'blobs'>;
  readonly registries: Pick<Registries, 'resolve'>;
  resolve(name: string, auth?: RegistryAuth, signal?: AbortSignal, via?: string): Promise<ResolvedImage>;
  builtTags(name: string, signal?: AbortSignal): Promise<readonly ResolvedImage[]>;
}

/** Nodes take such a text for the id of an image, or for its start. */
const ID = /^(sha256:)?[0-9a-f]+$/;

/** Throws FORBIDDEN unless the caller may use the image. */
export async function checkImageUse(name: string, opts: UseOpts, images: UseModules): Promise<void> {
  const reference = ID.test(name) ? undefined : tryParseReference(name);
  if (reference === undefined) throw refusal(name, 'expected NAME[:TAG][@DIGEST], not an id');
  const project = projectOfImage(reference);
  if (project === undefined) return await askRegistry(name, reference, opts, images);
  if (project !== ALL_PROJECTS && !opts.isOwn(project))
    throw refusal(name, `the names ${imagePrefixOf(project)}… belong to another project`);
  await checkDigest(name, reference, opts, images);
}

/** Throws FORBIDDEN if a member would get stored content through an image (`name@digest`) whose registry does not have it. */
export async function checkImageContent(
  name: string,
  opts: ProofOpts,
  images: Pick<UseModules, 'builtTags'> & { readonly proofs: RegistryProofs },
): Promise<void> {
  const reference = parseReference(name);
  // An administrator has given this name to the image.
  if ((await images.builtTags(name, opts.signal)).some(({ digest }) => digest === reference.digest)) return;
  await images.proofs.requireImage(withoutTagIfDigest(reference), opts).catch((error: unknown) => {
    throw notInRegistry(name, error);
  });
}

async function askRegistry(
  name: string,
  reference: Reference,
  { auth, signal }: UseOpts,
  { registries, store }: UseModules,
): Promise<void> {
  try {
    const wanted = withoutTagIfDigest(withDefaultTag(reference));
    await registries.resolve(wanted, auth, signal, { stored: store.blobs });
  } catch (error) {
    signal?.throwIfAborted();
    throw notInRegistry(name, error);
  }
}

/** Returns the refusal of an image that its registry has not given to the caller. */
export function notInRegistry(name: string, error: unknown): ShoalError {
  return refusal(
    name,
    `its registry did not give it: ${messageOf(error)}. Check its name, or log in to its registry. An administrator can share an image of a manager: docker tag IMAGE ${CLUSTER_DOMAIN}/NAME`,
  );
}

/** Nodes find an image by its digest under any name, so the digest must be that of the tag, on any manager. */
async function checkDigest(
  name: string,
  { digest, ...tag }: Reference,
  { signal, via }: UseOpts,
  images: UseModules,
): Promise<void> {
  if (digest === undefined) return;
  const tagged = fullName(withDefaultTag(tag));
  const found = await images.resolve(tagged, undefined, signal, via).catch(() => signal?.throwIfAborted());
  if (found?.digest === digest) return;
  if (!(await images.builtTags(tagged, signal)).some((each) => each.digest === digest))
    throw refusal(name, 'its tag does not have this digest: build it again, or leave the digest out');
}

function refusal(name: string, reason: string): ShoalError {
  return new ShoalError('FORBIDDEN', `image ${name} may not be used: ${reason}`);
}
