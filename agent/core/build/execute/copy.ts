import { invalid } from '#proto/base/errors.ts';
import { namesAccount } from '../../image/copy/owner.ts';
import type { CopyArgs, CopySourceFile } from '../../image/copy/tree-copy.ts';
import type { PackedFile } from '../../image/write.ts';
import { settleBoth } from '../../settle-both.ts';
import type { Unkeyed } from '../cache/instruction-key.ts';
import type { ChangedFiles, InstructionTools } from './instruction-tools.ts';

type CopyOptions = Omit<CopyArgs, 'root' | 'sources' | 'mtime' | 'layer' | 'isShared'>;

/** A source on disk. `hash` identifies its files, wherever `root` is. */
type StoredSource = Omit<Extract<CopySourceFile, { root: string }>, 'root'> & {
  readonly root: Unkeyed<string>;
  readonly hash: string;
};

export type CopySource = StoredSource | Exclude<CopySourceFile, { root: string }>;

/** The input of a COPY or ADD instruction. */
export interface CopyInput extends CopyOptions {
  readonly sources: readonly CopySource[];
  /** Number of files, including those inside source folders, and their total size. They only choose the fastest way to copy. */
  readonly size: Unkeyed<{ readonly count: number; readonly bytes: number }>;
}

/** From this number of files on, two threads copy a folder: one packs the layer, the other writes its files. */
const SHARED_FILES_MIN = 1_000;
/** At this average file size, compressing the files takes as long as writing them. */
const SMALL_FILE_BYTES = 6 * 1024;

export async function executeCopy(input: CopyInput, tools: InstructionTools): Promise<ChangedFiles> {
  const { folders, base } = tools;
  checkOwner(input, tools);
  const overlay = await folders.writable(base);
  if (input.sources.length === 0) return { tree: overlay.upper };
  const root = folders.mount(overlay.lowers, overlay);
  const packed = await copyInto({ root, upper: overlay.upper }, input, tools);
  folders.unmount(root);
  return { tree: overlay.upper, packed };
}

/** Creates the folder `dest`, as WORKDIR does. */
export async function executeWorkdir(input: CopyOptions, tools: InstructionTools): Promise<ChangedFiles> {
  const { folders, base, modules, signal } = tools;
  checkOwner(input, tools);
  const overlay = await folders.writable(base);
  const root = folders.mount(overlay.lowers, overlay);
  await modules.images.store.pool.run('copy', { ...input, root, sources: [], mtime: 0 }, { signal });
  folders.unmount(root);
  return { tree: overlay.upper };
}

/** Refuses a name as owner in a stage without files. The message begins with that of BuildKit. */
function checkOwner({ chown, style }: CopyOptions, { base }: InstructionTools): void {
  const hasFiles = base !== undefined && base.config.rootfs.diff_ids.length > 0;
  if (style === 'classic' || hasFiles || chown === undefined || !namesAccount(chown)) return;
  throw invalid(
    `invalid user index: -1: the stage has no files in which to look up the owner ${chown}: use numbers, or copy /etc/passwd and /etc/group first`,
  );
}

/** Copies into the overlay mount at `root`. Returns the archive of the layer if it was packed meanwhile. */
async function copyInto(
  { root, upper }: { readonly root: string; readonly upper: string },
  { size, sources, ...options }: CopyInput,
  { modules, signal, folders, areFilesNeeded }: InstructionTools,
): Promise<PackedFile | undefined> {
  const { count, bytes } = size.value;
  const file = folders.fresh('layer');
  const args = {
    ...options,
    root,
    sources: sources.map((source) => ('root' in source ? { ...source, root: source.root.value } : source)),
    layer: { upper, archive: file },
    isShared: count >= SHARED_FILES_MIN,
    mtime: Math.floor(modules.clock.wallMs() / 1000),
  };
  const { pool } = modules.images.store;
  const copied = await pool.run('copy', args, { signal });
  if (copied === undefined) return undefined;
  if ('packed' in copied) return { ...copied.packed, file };
  const folder = copied.prepared;
  const archive = pool.run('copyPart', { folder, part: 'archive' }, { signal });
  // No later instruction reads these small files, so only pack the layer. It is unpacked after the build has returned.
  if (!areFilesNeeded && bytes < count * SMALL_FILE_BYTES) {
    const packed = await archive;
    return packed && { ...packed, file, isAlone: true };
  }
  const [packed] = await settleBoth(archive, pool.run('copyPart', { folder, part: 'files' }, { signal }));
  return packed && { ...packed, file };
}
