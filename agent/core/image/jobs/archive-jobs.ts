import { createHash } from 'node:crypto';
import { mkdir, rm } from 'node:fs/promises';
import { folderBytesSync } from '../../linux/files/folder.ts';
import { countStreamed } from '../../linux/memory.ts';
import { TarReader } from '../tar/reader.ts';
import { withTimes } from '../tar/times.ts';
import { archiveOf } from '../tree/tree-reader.ts';
import { TreeWriter, type TreeWriterOpts } from '../tree/tree-writer.ts';
import { decompressed } from './compression.ts';
import type { JobContext } from './job-context.ts';
import type { JobTable } from './jobs.ts';
import { compressTo, packChunks } from './pack.ts';

async function untar(
  archive: string,
  opts: TreeWriterOpts,
  context: JobContext,
): Promise<{ diffId: string; contentBytes: number }> {
  using writer = new TreeWriter(opts);
  const reader = new TarReader(writer);
  const hash = createHash('sha256');
  let read = 0;
  const onRead = (bytes: number): void => {
    read += bytes;
    context.progress(read);
  };
  for await (const chunk of decompressed(archive, onRead)) {
    context.check();
    hash.update(chunk);
    reader.write(chunk);
    countStreamed(chunk.length);
  }
  reader.end();
  writer.finish();
  return { diffId: `sha256:${hash.digest('hex')}`, contentBytes: writer.contentBytes };
}

export const archiveJobs: Omit<JobTable, 'hash' | 'copy' | 'copyPart'> = {
  unpack: ({ blob, target, lowers }, context) =>
    untar(blob, { root: target, lowers, whiteouts: true }, context),

  async diffId({ blob }, context) {
    const hash = createHash('sha256');
    for await (const chunk of decompressed(blob)) {
      context.check();
      hash.update(chunk);
      countStreamed(chunk.length);
    }
    return `sha256:${hash.digest('hex')}`;
  },

  async pack({ tree, target, whiteouts }, context) {
    let contentBytes = 0;
    const onFile = (bytes: number): void => {
      contentBytes += bytes;
    };
    const packed = await packChunks(target, archiveOf(tree, { whiteouts, onFile }), context);
    return { ...packed, contentBytes };
  },

  compress({ archive, target, mtimeMax, ...compression }, context) {
    const content = decompressed(archive);
    const chunks =
      mtimeMax === undefined ? content : withTimes((mtime) => Math.min(mtime, mtimeMax), content);
    return compressTo(target, chunks, context, compression);
  },

  async extract({ archive, target, owner, asChroot = false }, context) {
    await mkdir(target, { recursive: true });
    const opts = { root: target, whiteouts: false, asChroot, ...(owner === undefined ? {} : { owner }) };
    const { contentBytes } = await untar(archive, opts, context);
    return { contentBytes };
  },

  async remove({ path }) {
    await rm(path, { recursive: true, force: true });
    return undefined;
  },

  measure: ({ path, filesOnly = false }, { check }) =>
    Promise.resolve(folderBytesSync(path, { check, filesOnly })),
};
