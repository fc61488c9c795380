import { invalid } from '#proto/base/errors.ts';
import { fullName } from '#proto/image/reference.ts';
import { archiveOfImages } from '../../core/image/archives/save.ts';
import type { ImageStore } from '../../core/image/image-store.ts';
import { isIndexType } from '../../core/image/oci.ts';
import type { BuildRecord } from '../builds/build-record.ts';
import type { ClientSession } from '../session/sessions.ts';
import { ClientContent } from './client-content.ts';
import { sendArchive } from './client-exporters.ts';
import type { ExportedImage } from './exported-image.ts';
import { type ExporterResponse, exporterResponseOf, tagsIn } from './image-exporter.ts';
import { isOff } from './image-options.ts';

export interface ArchiveTarget {
  readonly session: ClientSession;
  /** `docker`: the archive also has the `manifest.json` of `docker save`. */
  readonly kind: 'oci' | 'docker';
  /** Number of the exporter among those of the build. */
  readonly number: number;
  readonly attrs: Readonly<Record<string, string>>;
}

/** Sends an image to the client as an OCI layout: in an archive, or with `tar=false` as a folder. */
export async function exportArchive(
  build: BuildRecord,
  exported: ExportedImage,
  { session, kind, number, attrs }: ArchiveTarget,
  store: ImageStore,
): Promise<ExporterResponse> {
  const { image, target, all } = exported;
  if (kind === 'docker' && isIndexType(target.mediaType))
    throw invalid('an archive of type=docker has one platform: use type=oci for several');
  const tags = tagsIn(attrs['name']);
  const { signal } = build;
  await build.show(`exporting to ${kind} image format`, async (vertex) => {
    if (isOff(attrs, 'tar')) {
      await writeTo(new ClientContent(session, 'export', signal), exported, store);
      return;
    }
    const opts = { signal, metadata: { 'buildkit-attachable-exporter-id': String(number) } };
    const archive = archiveOfImages(
      store,
      [{ image, target, all, names: tags.map(fullName) }],
      kind === 'docker',
    );
    const line = 'sending tarball';
    const bytes = await sendArchive(session, archive, opts, (soFar) => vertex.progress(line, soFar));
    vertex.progress(line, bytes, { isDone: true });
  });
  return exporterResponseOf(exported, tags);
}

async function writeTo(
  folder: ClientContent,
  { target, all }: ExportedImage,
  { blobs }: ImageStore,
): Promise<void> {
  const content = all.flatMap(({ content: { layers, config }, manifest }) => [...layers, config, manifest]);
  const wanted = new Map([...content, target].map((blob) => [blob.digest, blob]));
  for (const blob of wanted.values()) await folder.write(blob, blobs.stream(blob.digest));
}
