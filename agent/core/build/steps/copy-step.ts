import { createHash } from 'node:crypto';
import { posix } from 'node:path';
import { codeOf, invalid } from '#proto/base/errors.ts';
import type { PackedFile } from '../../image/write.ts';
import { settleBoth } from '../../settle-both.ts';
import { withInvalidArgument } from '../build.ts';
import { checkOut } from '../git/checkout.ts';
import { parseGitUrl } from '../git/git-url.ts';
import type { CopyInstruction } from '../language/instructions.ts';
import { copiedPaths } from '../needed.ts';
import { contextFolder, filesFrom } from '../sources.ts';
import type { StageBuild } from '../stage-build.ts';
import type { CopySourceFile } from '../tree/tree-copy.ts';
import type { HashedSource, HashSource } from '../tree/tree-hash.ts';
import { download } from './download.ts';
import { isRemote } from './remote.ts';
import { destinationIn } from './workdir.ts';

interface SourceFiles {
  readonly files: readonly CopySourceFile[];
  readonly hashes: readonly string[];
  /** Number of files, including those inside source folders, and their total size. */
  readonly count: number;
  readonly bytes: number;
}

/** From this number of files on, two threads copy a folder: one packs the layer, the other writes its files. */
const SHARED_FILES_MIN = 1_000;
/** At this average file size, compressing the files takes as long as writing them. */
const SMALL_FILE_BYTES = 6 * 1024;

/** Runs a COPY or ADD instruction. Its files come from the build context, another stage, an image or a heredoc. */
export async function copyStep(stage: StageBuild, instruction: CopyInstruction): Promise<void> {
  const name = instruction.kind.toUpperCase();
  const { folders, style } = stage.build;
  const source = await sourceRoot(stage, instruction);
  try {
    const found = await findSources(stage, instruction, source.root, name);
    const dest = destinationIn(stage.run.WorkingDir, instruction.dest);
    if (style === 'classic' && found.files.length > 1 && !dest.endsWith('/')) {
      throw invalid(
        `When using ${name} with more than one source file, the destination must be a directory and end with a /`,
      );
    }
    const command = stage.metadataCommand(`#(nop) ${name} ${historyTextOf(instruction, found)}`);
    if (await stage.fromCache(command)) return;
    const { upper, ...files } = await folders.writable(stage.image);
    let packed: PackedFile | undefined;
    if (found.files.length > 0) {
      const root = folders.mount(files.lowers, { ...files, upper });
      packed = await copyInto(stage, instruction, { root, upper, dest, ...found });
      folders.unmount(root);
    }
    await stage.commitFiles(command, `${name} ${writtenForm(instruction)} # buildkit`, upper, packed);
  } finally {
    source.release();
  }
}

/**
 * Returns the folder that the source paths refer to: the build context, or the mounted files of a stage or image. It is
 * empty if all sources are remote or heredocs, so that the client sends no files for them.
 */
async function sourceRoot(
  stage: StageBuild,
  instruction: CopyInstruction,
): Promise<{ root: string; release: () => void }> {
  const { folders } = stage.build;
  if (instruction.from === undefined) {
    const paths = copiedPaths(instruction);
    const root = paths.length === 0 ? '' : await contextFolder(stage.build, paths);
    return { root, release: () => undefined };
  }
  const found = await filesFrom(stage, instruction.from);
  if ('folder' in found) return { root: found.folder, release: () => undefined };
  const root = folders.mount(await folders.lowersOf(found.image));
  return { root, release: () => folders.unmount(root) };
}

async function findSources(
  stage: StageBuild,
  instruction: CopyInstruction,
  root: string,
  name: string,
): Promise<SourceFiles> {
  const { sources, from, chown, kind, exclude, parents, unpack, dest } = instruction;
  const files: CopySourceFile[] = [];
  const hashes: string[] = [];
  let [count, bytes] = [0, 0];
  for (const { path, heredoc } of sources) {
    if (heredoc) {
      files.push({ name: heredoc.name, content: heredoc.content });
      hashes.push(`file:${sha256(JSON.stringify([heredoc.name, heredoc.content]))}`);
      continue;
    }
    const isElsewhere = kind === 'add' && isRemote(path);
    const source: RemoteSource = isElsewhere
      ? await fetchSource(stage, path, instruction)
      : { root, path, isContext: from === undefined, exclude, owners: keepsOwners(stage, from, chown) };
    const ref = stage.build.style === 'buildkit' ? { ref: from ?? 'context' } : {};
    for (const found of await hashSource(stage, { ...source, ...ref }, name)) {
      files.push({
        root: source.root,
        path: found.path,
        unpack: kind === 'add' && (unpack ?? !isElsewhere),
        exclude,
        ...(parents && { dest: destinationIn(stage.run.WorkingDir, `${dest}/${folderOf(path, found)}`) }),
      });
      hashes.push(source.key ?? found.hash);
      count += found.files;
      bytes += found.bytes;
    }
  }
  return { files, hashes, count, bytes };
}

/**
 * Returns the folder, relative to the destination, that `COPY --parents` copies a source into: a source folder's own path,
 * or a source file's parent. If the source was written with `/./`, only the part after it is kept.
 */
function folderOf(written: string, { path, hash }: HashedSource): string {
  const pivot = written.indexOf('/./');
  const dropped = pivot < 0 ? 0 : posix.normalize(written.slice(0, pivot)).split('/').filter(Boolean).length;
  const kept = path.split('/').slice(dropped);
  return `${(hash.startsWith('dir:') ? kept : kept.slice(0, -1)).join('/')}/`;
}

interface RemoteSource extends HashSource {
  /** Identifies the files in the build cache instead of a hash of their content. */
  readonly key?: string;
}

/** Fetches a Git repository or a URL of ADD. */
async function fetchSource(
  stage: StageBuild,
  source: string,
  { checksum, keepGitDir }: CopyInstruction,
): Promise<RemoteSource> {
  const repository = withInvalidArgument(() => parseGitUrl(source));
  if (!repository) return await downloadSource(stage, source, checksum);
  const { folders, signal, modules, sources } = stage.build;
  const opts = { folder: folders.fresh('git'), keepGitDir, signal };
  const { path, commit } = await checkOut(repository, opts, {
    ...{ clock: modules.clock, web: modules.images.web, sources },
  });
  if (checksum !== undefined && !commit.startsWith(checksum))
    throw invalid(`expected checksum to match ${checksum}, got ${commit}`);
  // Files below `.git` contain times, so their hash differs after each fetch.
  const key = keepGitDir ? { key: `git:${commit}:${repository.folder}` } : {};
  return { root: path, path: '.', isContext: false, ...key };
}

/**
 * Downloads a URL of ADD into a separate folder. Each build downloads it again, as only the content shows whether the
 * cached step is still valid.
 */
async function downloadSource(
  { build, report }: StageBuild,
  url: string,
  checksum: string | undefined,
): Promise<HashSource> {
  const folder = build.folders.fresh('download');
  const { progress } = report;
  const { web } = build.modules.images;
  const { name } = await download(url, {
    ...{ http: web, folder, progress, signal: build.signal },
    ...(checksum !== undefined && { checksum }),
  });
  return { root: folder, path: escapePattern(name), isContext: false };
}

/** Escapes pattern characters, so that the name matches only itself. */
function escapePattern(name: string): string {
  return /[*?[]/.test(name) ? name.replace(/[*?[\\]/g, '\\$&') : name;
}

async function hashSource(
  stage: StageBuild,
  source: HashSource,
  name: string,
): Promise<readonly HashedSource[]> {
  const { modules, signal } = stage.build;
  const { images, cache } = modules;
  // Keep digests only for BuildKit contexts: each classic build unpacks its context into a new folder.
  const place = source.isContext && source.ref !== undefined ? `${source.root}\n${source.path}` : undefined;
  const args = { sources: [source], ...(place !== undefined && { digests: cache.digests.get(place) }) };
  try {
    const { found, digests } = await images.store.pool.run('hash', args, { signal });
    if (place !== undefined && digests) cache.digests.set(place, digests);
    return found;
  } catch (error) {
    signal.throwIfAborted();
    const code = codeOf(error);
    if (code === 'INTERNAL' || source.ref !== undefined) throw error;
    throw invalid(`${name} failed: ${(error as Error).message}`, { cause: error });
  }
}

/** Returns the operands of the instruction for the history of a BuildKit image, which does not name `--from`. */
function writtenForm({ chown, chmod, sources, dest }: CopyInstruction): string {
  const flags = [
    ...(chown === undefined ? [] : [`--chown=${chown}`]),
    ...(chmod === undefined ? [] : [`--chmod=${chmod}`]),
  ];
  return [...flags, ...sources.map(({ path, heredoc }) => (heredoc ? `<<${path}` : path)), dest].join(' ');
}

/** Returns the history text of the step. It contains the hash of the copied content. */
function historyTextOf({ chown, chmod, dest }: CopyInstruction, { hashes }: SourceFiles): string {
  const [first = 'nothing', ...more] = hashes;
  const hash = more.length === 0 ? first : `multi:${sha256(hashes.join(','))}`;
  const flags = [
    chown === undefined ? '' : `--chown=${chown} `,
    chmod === undefined ? '' : `--chmod=${chmod} `,
  ];
  return `${flags.join('')}${hash} in ${dest} `;
}

/** True if copied files keep their owners: in BuildKit, those of stages and images. */
function keepsOwners({ build }: StageBuild, from: string | undefined, chown: string | undefined): boolean {
  return build.style === 'buildkit' && from !== undefined && chown === undefined;
}

interface CopyTarget extends Omit<SourceFiles, 'hashes'> {
  /** Mount point of the overlay that the files are copied to. */
  readonly root: string;
  readonly upper: string;
  readonly dest: string;
}

async function copyInto(
  stage: StageBuild,
  { from, chown, chmod }: CopyInstruction,
  { root, upper, dest, files, count, bytes }: CopyTarget,
): Promise<PackedFile | undefined> {
  const { modules, signal, style, folders } = stage.build;
  const file = folders.fresh('layer');
  const args = {
    root,
    dest,
    style,
    keepOwners: keepsOwners(stage, from, chown),
    sources: files,
    layer: { upper, archive: file },
    isShared: count >= SHARED_FILES_MIN,
    mtime: Math.floor(modules.clock.wallMs() / 1000),
    ...(chown !== undefined && { chown }),
    ...(chmod !== undefined && { chmod }),
  };
  const { pool } = modules.images.store;
  const copied = await pool.run('copy', args, { signal });
  if (copied === undefined) return undefined;
  if ('packed' in copied) return { ...copied.packed, file };
  const folder = copied.prepared;
  const archive = pool.run('copyPart', { folder, part: 'archive' }, { signal });
  // No later step reads these small files, so only pack the layer. It is unpacked after the build has returned.
  if (!stage.areFilesNeeded && bytes < count * SMALL_FILE_BYTES) {
    const packed = await archive;
    return packed && { ...packed, file, isAlone: true };
  }
  const [packed] = await settleBoth(archive, pool.run('copyPart', { folder, part: 'files' }, { signal }));
  return packed && { ...packed, file };
}

function sha256(text: string): string {
  return createHash('sha256').update(text).digest('hex');
}
