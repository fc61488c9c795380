import { posix } from 'node:path';
import { codeOf, invalid } from '#proto/base/errors.ts';
import { withInvalidArgument } from '../build.ts';
import { keyOf, unkeyed } from '../cache/step-key.ts';
import { type CopyInput, type CopySource, executeCopy } from '../execute/copy.ts';
import { checkOut } from '../git/checkout.ts';
import { parseGitUrl, withFlags } from '../git/git-url.ts';
import type { CopyInstruction } from '../language/instructions.ts';
import { copiedPaths } from '../needed.ts';
import { contextFolder, filesFrom } from '../sources.ts';
import type { StageBuild } from '../stage-build.ts';
import type { HashedSource, HashSource } from '../tree/tree-hash.ts';
import { download } from './download.ts';
import { isRemote } from './remote.ts';
import { destinationIn } from './workdir.ts';

/** Runs a COPY or ADD instruction. Its files come from the build context, another stage, an image or a heredoc. */
export async function copyStep(stage: StageBuild, instruction: CopyInstruction): Promise<void> {
  const name = instruction.kind.toUpperCase();
  const { style } = stage.build;
  const source = await sourceRoot(stage, instruction);
  try {
    const found = await findSources(stage, instruction, source.root, name);
    const dest = destinationIn(stage.run.WorkingDir, instruction.dest);
    if (style === 'classic' && found.sources.length > 1 && !dest.endsWith('/')) {
      throw invalid(
        `When using ${name} with more than one source file, the destination must be a directory and end with a /`,
      );
    }
    const { from, chown, chmod } = instruction;
    const input: CopyInput = {
      ...found,
      dest,
      style,
      keepOwners: keepsOwners(stage, from, chown),
      ...(chown !== undefined && { chown }),
      ...(chmod !== undefined && { chmod }),
    };
    const command = stage.metadataCommand(`#(nop) ${name} ${historyTextOf(instruction, input)}`);
    const text = `${name} ${writtenForm(instruction)} # buildkit`;
    await stage.commitFiles({ input, command, text, hasContainer: false }, executeCopy);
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
): Promise<Pick<CopyInput, 'sources' | 'size'>> {
  const { sources, from, chown, kind, exclude, parents, unpack, dest } = instruction;
  const files: CopySource[] = [];
  let [count, bytes] = [0, 0];
  for (const { path, heredoc } of sources) {
    if (heredoc) {
      files.push({ name: heredoc.name, content: heredoc.content });
      continue;
    }
    const isElsewhere = kind === 'add' && isRemote(path);
    const source: RemoteSource = isElsewhere
      ? await fetchSource(stage, path, instruction)
      : { root, path, isContext: from === undefined, exclude, owners: keepsOwners(stage, from, chown) };
    const ref = stage.build.style === 'buildkit' ? { ref: from ?? 'context' } : {};
    for (const found of await hashSource(stage, { ...source, ...ref }, name)) {
      files.push({
        root: unkeyed(source.root),
        hash: source.key ?? found.hash,
        path: found.path,
        unpack: kind === 'add' && (unpack ?? !isElsewhere),
        exclude,
        ...(parents && { dest: destinationIn(stage.run.WorkingDir, `${dest}/${folderOf(path, found)}`) }),
      });
      count += found.files;
      bytes += found.bytes;
    }
  }
  return { sources: files, size: unkeyed({ count, bytes }) };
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
async function fetchSource(stage: StageBuild, source: string, flags: CopyInstruction): Promise<RemoteSource> {
  const address = withInvalidArgument(() => parseGitUrl(source));
  if (!address) return await downloadSource(stage, source, flags.checksum);
  const repository = withInvalidArgument(() => withFlags(address, flags));
  const { folders, signal, modules, sources } = stage.build;
  const opts = { folder: folders.fresh('git'), signal };
  const { path, commit } = await checkOut(repository, opts, {
    ...{ clock: modules.clock, web: modules.images.web, sources },
  });
  // Files below `.git` contain times, so their hash differs after each fetch.
  const key = repository.keepGitDir
    ? { key: `git:${commit}:${repository.folder}:${repository.submodules ?? true}` }
    : {};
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

/**
 * Returns the step's text in the history of a classic image. `--cache-from` recognizes the step by this text, so the hash in it
 * covers the whole input.
 */
function historyTextOf({ chown, chmod, dest }: CopyInstruction, input: CopyInput): string {
  const [first, ...more] = input.sources;
  const isFolder = first !== undefined && 'hash' in first && first.hash.startsWith('dir:');
  const hash = `${more.length > 0 ? 'multi' : isFolder ? 'dir' : 'file'}:${keyOf(input)}`;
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
