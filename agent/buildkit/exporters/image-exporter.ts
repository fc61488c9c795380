import { invalid } from '#proto/base/errors.ts';
import type { BuildTerms } from '#proto/http/types.ts';
import type { Digest } from '#proto/image/digest.ts';
import {
  familiarName,
  fullName,
  parseReference,
  type Reference,
  withDefaultTag,
} from '#proto/image/reference.ts';
import type { Images } from '../../core/image/images.ts';
import { push, pushContent } from '../../core/registry/push.ts';
import type { BuildRecord } from '../builds/build-record.ts';
import type { Vertex } from '../builds/vertex.ts';
import { credentialsFor } from '../session/credentials.ts';
import type { ClientSession } from '../session/sessions.ts';
import type { ExportedImage } from './exported-image.ts';
import { DANGLING_ONLY_IF_UNNAMED, type ExporterAttributes, isOff, isOn } from './image-options.ts';

/** What an exporter tells the client, by BuildKit's keys. */
export type ExporterResponse = Readonly<Record<string, string>>;

export interface ImageExportRequest {
  readonly session: ClientSession;
  /** `name`: names, joined by commas. `push`: whether to push them. */
  readonly attrs: Readonly<Record<string, string>>;
  readonly receiver: BuildTerms['receiver'];
}

const SENDING = 'sending the image to the manager';

/** Names an image in this node's store, and pushes it if the client wants: `docker build -t`, `--push`. */
export async function exportImage(
  build: BuildRecord,
  exported: ExportedImage,
  { session, attrs, receiver }: ImageExportRequest,
  images: Images,
): Promise<ExporterResponse> {
  const isPushed = isOn(attrs, 'push');
  const names =
    isPushed && isOn(attrs, 'push-by-digest') ? repositoriesIn(attrs['name']) : tagsIn(attrs['name']);
  if (isPushed && names.length === 0)
    throw invalid('an image needs a name to be pushed: add -t REGISTRY/NAME');
  const isStored = !isOff(attrs, 'store');
  await build.show('exporting to image', async (vertex) => {
    vertex.progress('exporting layers', 0, { isDone: true });
    const { digest } = exported.target;
    if (receiver && names.length > 0) {
      vertex.progress(SENDING, 0);
      await receiver.store(names.map(fullName), digest, build.signal);
      vertex.progress(SENDING, 0, { isDone: true });
    }
    // As a copy, this node's tag gives way when a later build has moved the manager's.
    const naming = {
      names: namesFor(names, digest, attrs),
      copiedFrom: receiver && `manager ${receiver.id}`,
    };
    if (isStored) await storeImage(exported, naming, vertex, images);
    const context = { build, vertex, session, isStored, isInsecure: isOn(attrs, 'registry.insecure') };
    if (isPushed) for (const name of names) await pushAs(name, exported, context, images);
  });
  return exporterResponseOf(exported, names, isPushed);
}

async function storeImage(
  { image, target }: ExportedImage,
  { names, copiedFrom }: { readonly names: readonly Reference[]; readonly copiedFrom: string | undefined },
  vertex: Vertex,
  { store }: Images,
): Promise<void> {
  await store.show(image);
  vertex.progress(`writing image ${image.id}`, 0, { isDone: true });
  const { annotations: _, ...descriptor } = target;
  for (const name of names) {
    await store.setName(name, { image, target: descriptor, copiedFrom });
    store.event('tag', image.id, { name: familiarName(name) });
    vertex.progress(`naming to ${fullName(name)}`, 0, { isDone: true });
  }
}

/** Returns the names that an image gets: its tags, and names with its digest if the client wants them or gave no tag. Pure. */
function namesFor(given: readonly Reference[], digest: Digest, attrs: ExporterAttributes): Reference[] {
  const prefix = attrs['dangling-name-prefix'] ?? '';
  const isDangling = prefix !== '' && (given.length === 0 || !isOn(attrs, DANGLING_ONLY_IF_UNNAMED));
  const canonical = given.filter(({ tag }) => tag === undefined || isOn(attrs, 'name-canonical'));
  const repositories = isDangling ? [...canonical, parseReference(prefix)] : canonical;
  const tags = given.filter(({ tag }) => tag !== undefined);
  return [...tags, ...repositories.map(({ domain, path }) => ({ domain, path, digest }))];
}

interface PushContext {
  readonly build: BuildRecord;
  readonly vertex: Vertex;
  readonly session: ClientSession;
  readonly isStored: boolean;
  readonly isInsecure: boolean;
}

async function pushAs(
  reference: Reference,
  { target }: ExportedImage,
  { build: { signal }, vertex, session, isStored, isInsecure }: PushContext,
  { store, registries, transfers }: Images,
): Promise<void> {
  const auth = await credentialsFor(session, reference.domain, signal);
  const opts = { auth, progress: vertex.transfer, signal, isInsecure };
  const modules = { store, registries, ...transfers };
  if (isStored && reference.tag !== undefined) await push(reference, opts, modules);
  else {
    const client = await registries.pushTo(reference, auth, signal, isInsecure);
    await pushContent(target, { reference, client }, opts, modules);
  }
  vertex.progress(`pushing manifest for ${fullName(reference)}`, 0, { isDone: true });
}

/** Parses the names that a client gives to an image, joined by commas. */
export function tagsIn(names = ''): Reference[] {
  return referencesIn(names).map(withDefaultTag);
}

/** Parses the names of an image that is pushed by digest. They must have no tags. */
function repositoriesIn(names = ''): Reference[] {
  const references = referencesIn(names);
  const tagged = references.find(({ tag }) => tag !== undefined);
  if (tagged) throw invalid(`can't push tagged ref ${fullName(tagged)} by digest: remove the tag`);
  return references;
}

function referencesIn(names: string): Reference[] {
  const references = names
    .split(',')
    .filter((name) => name !== '')
    .map(parseReference);
  if (references.some(({ digest }) => digest !== undefined))
    throw invalid('build tag cannot contain a digest');
  return references;
}

/**
 * Describes an exported image to the client. Reports the manifest digest if the image can be pulled by that digest,
 * otherwise the image id, which `docker run` accepts.
 */
export function exporterResponseOf(
  { image: { id }, target }: ExportedImage,
  tags: readonly Reference[],
  isElsewhere = true,
): ExporterResponse {
  const { mediaType, digest, size } = target;
  return {
    'containerimage.digest': isElsewhere ? digest : id,
    'containerimage.config.digest': id,
    'containerimage.descriptor': Buffer.from(JSON.stringify({ mediaType, digest, size })).toString('base64'),
    ...(tags.length > 0 && { 'image.name': tags.map(fullName).join(',') }),
  };
}
