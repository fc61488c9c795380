import { invalid } from '#proto/base/errors.ts';
import type { Digest } from '../../core/image/digest.ts';
import type { Images } from '../../core/image/images.ts';
import {
  familiarName,
  fullName,
  parseReference,
  type Reference,
  withDefaultTag,
} from '../../core/image/reference.ts';
import { push } from '../../core/registry/push.ts';
import type { BuildRecord } from '../builds/build-record.ts';
import type { Vertex } from '../builds/vertex.ts';
import { credentialsFor } from '../session/credentials.ts';
import type { ClientSession } from '../session/sessions.ts';
import type { ExportedImage } from './exported-image.ts';
import { type ExporterAttributes, isOn } from './image-options.ts';

/** What an exporter tells the client, by BuildKit's keys. */
export type ExporterResponse = Readonly<Record<string, string>>;

export interface ImageExportRequest {
  readonly session: ClientSession;
  /** `name`: names, joined by commas. `push`: whether to push them. */
  readonly attrs: Readonly<Record<string, string>>;
}

/** Names an image in this node's store, and pushes it if the client wants: `docker build -t`, `--push`. */
export async function exportImage(
  build: BuildRecord,
  exported: ExportedImage,
  { session, attrs }: ImageExportRequest,
  images: Images,
): Promise<ExporterResponse> {
  const { store } = images;
  const { image, target } = exported;
  const tags = tagsIn(attrs['name']);
  const names = namesFor(tags, target.digest, attrs);
  const isPushed = isOn(attrs, 'push');
  if (isPushed && tags.length === 0)
    throw invalid('an image needs a name to be pushed: add -t REGISTRY/NAME');
  await build.show('exporting to image', async (vertex) => {
    vertex.progress('exporting layers', 0, { isDone: true });
    await store.show(image);
    vertex.progress(`writing image ${image.id}`, 0, { isDone: true });
    for (const name of names) {
      const { annotations: _, ...descriptor } = target;
      await store.setName(name, { image, target: descriptor });
      store.event('tag', image.id, { name: familiarName(name) });
      vertex.progress(`naming to ${fullName(name)}`, 0, { isDone: true });
    }
    const context = { build, vertex, session, isInsecure: isOn(attrs, 'registry.insecure') };
    if (isPushed) for (const tag of tags) await pushTag(tag, context, images);
  });
  return exporterResponseOf(exported, tags, isPushed);
}

/** Returns the names that an image gets: its tags and, if the client wants, names with its digest. Pure. */
function namesFor(tags: readonly Reference[], digest: Digest, attrs: ExporterAttributes): Reference[] {
  const prefix = attrs['dangling-name-prefix'] ?? '';
  const dangling = prefix === '' ? [] : [parseReference(prefix)];
  const canonical = isOn(attrs, 'name-canonical') ? tags : [];
  const byDigest = [...canonical, ...dangling].map(({ domain, path }) => ({ domain, path, digest }));
  return [...tags, ...byDigest];
}

interface PushContext {
  readonly build: BuildRecord;
  readonly vertex: Vertex;
  readonly session: ClientSession;
  readonly isInsecure: boolean;
}

async function pushTag(
  tag: Reference,
  { build, vertex, session, isInsecure }: PushContext,
  { store, registries, transfers }: Images,
): Promise<void> {
  const auth = await credentialsFor(session, tag.domain, build.signal);
  const opts = { auth, progress: vertex.transfer, signal: build.signal, isInsecure };
  await push(tag, opts, { store, registries, ...transfers });
  vertex.progress(`pushing manifest for ${fullName(tag)}`, 0, { isDone: true });
}

/** Parses the names that a client gives to an image, joined by commas. */
export function tagsIn(names = ''): Reference[] {
  const references = names
    .split(',')
    .filter((name) => name !== '')
    .map(parseReference);
  if (references.some(({ digest }) => digest !== undefined))
    throw invalid('build tag cannot contain a digest');
  return references.map(withDefaultTag);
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
