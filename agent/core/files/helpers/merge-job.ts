import {
  closeSync,
  constants,
  lstatSync,
  mkdirSync,
  openSync,
  readdirSync,
  readlinkSync,
  readSync,
  renameSync,
} from 'node:fs';
import type { MergeReply } from '#proto/api/node.ts';
import { decodeFileName, pathOf } from '#proto/image/tar-entry.ts';
import { decompressed } from '../../image/jobs/compression.ts';
import { TarReader } from '../../image/tar/reader.ts';
import { TreeWriter } from '../../image/tree/tree-writer.ts';
import { Handle } from '../../linux/files/handle.ts';
import { syncFileSystemNow } from '../../linux/sys.ts';

const EXAMPLES_MAX = 10;
const COMPARED_BYTES = 1024 * 1024;

interface MergeArgs {
  /** A tar archive. */
  readonly file: string;
  /** A new folder on the file system of `into`. */
  readonly unpacked: string;
  readonly into: string;
}

interface Context {
  progress(bytes: number): void;
}

/** Adds the files of an archive to a folder, and replaces none. Each arrives whole, by a rename, so the job can be repeated. */
export async function mergeArchive(
  { file, unpacked, into }: MergeArgs,
  { progress }: Context,
): Promise<MergeReply> {
  mkdirSync(unpacked);
  using writer = new TreeWriter({ root: unpacked, whiteouts: false, onProgress: progress });
  const reader = new TarReader(writer);
  for await (const chunk of decompressed(file)) reader.write(chunk);
  reader.end();
  writer.finish();
  syncFileSystemNow(unpacked);
  using from = Handle.open(unpacked);
  using to = Handle.open(into);
  const result = { Conflicts: 0, Examples: [] as string[] };
  for (const path of moveMissing(from, to, { progress }))
    if (result.Conflicts++ < EXAMPLES_MAX) result.Examples.push(decodeFileName(path));
  syncFileSystemNow(unpacked);
  return result;
}

/** Yields the paths that both folders have with different contents. Names are latin1, which keeps every byte. */
function* moveMissing(from: Handle, to: Handle, context: Context): Generator<string> {
  for (const name of readdirSync(from.path, 'latin1')) {
    context.progress(0);
    const [source, target] = [pathOf(`${from.path}/${name}`), pathOf(`${to.path}/${name}`)];
    using inFrom = from.folderBelow(pathOf(name));
    using inTo = to.folderBelow(pathOf(name));
    if (inFrom && inTo) for (const path of moveMissing(inFrom, inTo, context)) yield `${name}/${path}`;
    else if (lstatSync(target, { throwIfNoEntry: false }) === undefined) renameSync(source, target);
    else if (!areEqual(source, target, context)) yield name;
  }
}

type Path = ReturnType<typeof pathOf>;

function areEqual(a: Path, b: Path, context: Context): boolean {
  const [one, other] = [lstatSync(a), lstatSync(b)];
  if (one.isSymbolicLink() && other.isSymbolicLink())
    return readlinkSync(a, 'latin1') === readlinkSync(b, 'latin1');
  return one.isFile() && other.isFile() && one.size === other.size && haveSameBytes(a, b, context);
}

function haveSameBytes(a: Path, b: Path, { progress }: Context): boolean {
  using stack = new DisposableStack();
  const flags = constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK;
  const [one, other] = [
    stack.adopt(openSync(a, flags), closeSync),
    stack.adopt(openSync(b, flags), closeSync),
  ];
  const next = (fd: number): Buffer => {
    const buffer = Buffer.allocUnsafe(COMPARED_BYTES);
    return buffer.subarray(0, readSync(fd, buffer));
  };
  for (let piece = next(one); piece.length > 0; piece = next(one)) {
    if (!piece.equals(next(other))) return false;
    progress(0);
  }
  return true;
}
