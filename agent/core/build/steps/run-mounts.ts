import { invalid } from '#proto/base/errors.ts';
import type { RunMount } from '#proto/dockerfile/run-mounts.ts';
import { imagePrefixOf } from '#proto/types/access/image-names.ts';
import { unkeyed } from '../cache/step-key.ts';
import type { MountedFiles, ResolvedMount } from '../execute/mounts.ts';
import { contextFolder, filesFrom } from '../sources.ts';
import type { StageBuild } from '../stage-build.ts';
import { workdirIn } from './workdir.ts';

/** Resolves the targets and sources of mounts. The files of stages and images stay mounted until `stack` is disposed. */
export async function resolveMounts(
  stage: StageBuild,
  mounts: readonly RunMount[],
  stack: DisposableStack,
): Promise<ResolvedMount[]> {
  const resolved: ResolvedMount[] = [];
  for (const mount of mounts) {
    const target = mount.target === undefined ? {} : { target: targetOf(stage, mount.target) };
    resolved.push(await withFiles(stage, { ...mount, ...target }, stack));
  }
  return resolved.filter((mount, at) => !resolved.slice(at + 1).some((later) => hides(later, mount)));
}

/** A later folder hides an earlier one at its target. Secrets and agents may be absent, so they hide nothing here. */
function hides(later: ResolvedMount, earlier: ResolvedMount): boolean {
  return (
    later.target === earlier.target &&
    [later, earlier].every(({ type }) => type !== 'secret' && type !== 'ssh')
  );
}

function targetOf(stage: StageBuild, written: string): string {
  const target = workdirIn(stage.run.WorkingDir, written);
  if (target === '/') throw invalid('invalid mount target "/"');
  return target;
}

async function withFiles(stage: StageBuild, mount: RunMount, stack: DisposableStack): Promise<ResolvedMount> {
  if (mount.type === 'bind') {
    const { from, source, ...options } = mount;
    return { ...options, files: await filesOf(stage, from, source, stack) };
  }
  if (mount.type !== 'cache') return mount;
  const { from, source, attributes, ...options } = mount;
  const { cacheNamespace, project } = stage.build.options;
  const isWhole = workdirIn('/', source) === '/';
  // As in BuildKit, an owner or a mode asks for a new folder, unless `source` names one.
  const isSeeded = from !== undefined && !(isWhole && attributes !== undefined);
  const id = isWhole ? mount.id : `${mount.id}:${workdirIn('/', source)}`;
  const prefix = project === undefined ? '' : imagePrefixOf(project);
  return {
    ...options,
    id: prefix + (cacheNamespace === undefined ? id : `${cacheNamespace}/${id}`),
    ...(!isSeeded && attributes && { attributes }),
    files: isSeeded ? await filesOf(stage, from, source, stack) : undefined,
    emptied: unkeyed(stage.usesCache ? undefined : stage.build.results.emptiedCaches),
  };
}

async function filesOf(
  stage: StageBuild,
  from: string | undefined,
  source: string,
  stack: DisposableStack,
): Promise<MountedFiles> {
  const { modules, signal } = stage.build;
  const root =
    from === undefined ? await contextFolder(stage.build, [source]) : await rootOf(stage, from, stack);
  const path = source || '.';
  const wanted = {
    root,
    path,
    isContext: from === undefined,
    isLiteral: true,
    owners: true,
    ref: from ?? 'context',
  };
  const { found } = await modules.images.store.pool.run('hash', { sources: [wanted] }, { signal });
  return { hash: found.map(({ hash }) => hash).join(), root: unkeyed(root), path: unkeyed(path) };
}

async function rootOf(stage: StageBuild, from: string, stack: DisposableStack): Promise<string> {
  const { folders } = stage.build;
  const found = await filesFrom(stage, from);
  if ('folder' in found) return found.folder;
  return stack.adopt(folders.mount(await folders.lowersOf(found.image)), (root) => folders.unmount(root));
}
