import { codeOf, invalid } from '#proto/base/errors.ts';
import type { CopyInstruction } from '#proto/dockerfile/instructions.ts';
import { isRemote } from '#proto/dockerfile/needed.ts';
import { splitAtPivot } from '../../image/copy/source-files.ts';
import type { HashedSource, HashSource } from '../../image/copy/tree-hash.ts';
import { withInvalidArgument } from '../build.ts';
import { keyOf, unkeyed } from '../cache/instruction-key.ts';
import type { CopyInput, CopySource } from '../execute/copy.ts';
import { checkOut } from '../git/checkout.ts';
import { parseGitUrl, withFlags, withoutCredentials } from '../git/git-url.ts';
import { addressRefusal } from '../project-sources.ts';
import type { StageBuild } from '../stage-build.ts';
import { buildkitFileName, download, UNNAMED } from './download.ts';

interface WantedSource extends HashSource {
  /** Identifies the files in the build cache instead of a hash of their content. */
  readonly key?: string;
  readonly isRepository?: true;
}

/** Finds or fetches the sources of a COPY or ADD instruction, and hashes them. Their paths refer to `root`. */
export async function findSources(
  stage: StageBuild,
  instruction: CopyInstruction,
  root: string,
): Promise<Pick<CopyInput, 'sources' | 'size'>> {
  const { kind, from, exclude, unpack } = instruction;
  const ref = stage.build.style === 'buildkit' ? { ref: from ?? 'context' } : {};
  const sources: CopySource[] = [];
  let [count, bytes] = [0, 0];
  for (const { path, heredoc } of instruction.sources) {
    if (heredoc) {
      sources.push({ name: heredoc.name, content: heredoc.content });
      continue;
    }
    const isElsewhere = kind === 'add' && isRemote(path);
    const wanted = isElsewhere
      ? await fetchSource(stage, path, instruction)
      : localSource(root, path, instruction);
    const { include, key, isRepository } = wanted;
    const options = {
      exclude,
      unpack: kind === 'add' && (unpack ?? !isElsewhere),
      ...(include !== undefined && { include }),
      ...(isRepository && { isRepository }),
    };
    for (const found of await hashSource(stage, { ...wanted, exclude, ...ref }, kind)) {
      sources.push({ root: unkeyed(found.root), hash: key ?? found.hash, path: found.path, ...options });
      count += found.files;
      bytes += found.bytes;
    }
  }
  return { sources, size: unkeyed({ count, bytes }) };
}

/** True if copied files keep their owners: those of stages and images do, unless `--chown` is given. */
export function keepsOwners({ from, chown }: CopyInstruction): boolean {
  return from !== undefined && chown === undefined;
}

function localSource(root: string, path: string, instruction: CopyInstruction): WantedSource {
  const { from, parents } = instruction;
  const files = parents ? splitAtPivot(path) : { path };
  return { root, ...files, isContext: from === undefined, owners: keepsOwners(instruction) };
}

/** Fetches a Git repository or a URL of ADD. */
async function fetchSource(stage: StageBuild, source: string, flags: CopyInstruction): Promise<WantedSource> {
  const { project } = stage.build.options;
  if (project !== undefined) throw addressRefusal(project);
  const address = withInvalidArgument(() => parseGitUrl(source));
  if (!address) return await downloadSource(stage, source, flags);
  const repository = withInvalidArgument(() => withFlags(address, flags));
  const { folders, signal, modules, sources } = stage.build;
  const opts = { folder: folders.fresh('git'), signal };
  const { path, commit } = await checkOut(repository, opts, {
    clock: modules.clock,
    web: modules.images.web,
    sources,
  });
  // Files below `.git` contain times, so their hash differs after each fetch. They also contain the address and the branch.
  const origin = { ...repository, remote: withoutCredentials(repository.remote), commit };
  const key = repository.keepGitDir ? { key: `dir:${keyOf(origin)}` } : {};
  return { root: path, path: '.', isContext: false, isRepository: true, ...key };
}

/**
 * Downloads a URL of ADD into a separate folder. Each build downloads it again, as only the content shows whether the
 * cached instruction is still valid.
 */
async function downloadSource(
  { build, report }: StageBuild,
  url: string,
  { checksum, dest }: CopyInstruction,
): Promise<WantedSource> {
  const { folders, modules, signal, style } = build;
  const folder = folders.fresh('download');
  const { name } = await download(url, {
    ...{ http: modules.images.web, folder, progress: report.progress, signal, secrets: build.sources },
    ...(checksum !== undefined && { checksum }),
    ...(style === 'buildkit' && { name: buildkitFileName(url) }),
    ...(!dest.endsWith('/') && { fallbackName: UNNAMED }),
  });
  return { root: folder, path: name, isLiteral: true, isContext: false };
}

async function hashSource(
  stage: StageBuild,
  source: HashSource,
  kind: CopyInstruction['kind'],
): Promise<readonly HashedSource[]> {
  const { modules, signal } = stage.build;
  const { images, cache } = modules;
  const { root, path, include, exclude, isContext, ref } = source;
  // Keep digests only for BuildKit contexts: each classic build unpacks its context into a new folder.
  const place = isContext && ref !== undefined ? [root, path, include, exclude].join('\n') : undefined;
  const args = { sources: [source], ...(place !== undefined && { digests: cache.digests.get(place) }) };
  try {
    const { found, digests } = await images.store.pool.run('hash', args, { signal });
    if (place !== undefined && digests) cache.digests.set(place, digests);
    return found;
  } catch (error) {
    signal.throwIfAborted();
    if (codeOf(error) === 'INTERNAL' || ref !== undefined) throw error;
    throw invalid(`${kind.toUpperCase()} failed: ${(error as Error).message}`, { cause: error });
  }
}
