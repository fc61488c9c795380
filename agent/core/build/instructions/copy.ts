import { invalid } from '#proto/base/errors.ts';
import { checkPatterns } from '#proto/dockerfile/ignore.ts';
import type { CopyInstruction } from '#proto/dockerfile/instructions.ts';
import { copiedPaths, isRemote } from '#proto/dockerfile/needed.ts';
import { parseMode } from '../../image/copy/mode.ts';
import { keyOf } from '../cache/instruction-key.ts';
import { type CopyInput, executeCopy } from '../execute/copy.ts';
import { contextFolder, filesFrom } from '../sources.ts';
import type { StageBuild } from '../stage-build.ts';
import { findSources, keepsOwners } from './copy-sources.ts';
import { destinationIn } from './workdir.ts';

/** Runs a COPY or ADD instruction. Its files come from the build context, another stage, an image or a heredoc. */
export async function performCopy(stage: StageBuild, instruction: CopyInstruction): Promise<void> {
  const name = instruction.kind.toUpperCase();
  const { style } = stage.build;
  checkOperands(instruction);
  const source = await sourceRoot(stage, instruction);
  try {
    const found = await findSources(stage, instruction, source.root);
    if (style === 'classic') checkClassicCount(found.sources.length, instruction.dest, name);
    const { chown, chmod } = instruction;
    const dest = destinationIn(stage.run.WorkingDir, instruction.dest);
    const input: CopyInput = {
      ...found,
      dest,
      style,
      keepOwners: keepsOwners(instruction),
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

/** Refuses, with BuildKit's messages, what is wrong whatever files there are. */
function checkOperands({ kind, sources, chmod, checksum, exclude }: CopyInstruction): void {
  if (chmod !== undefined) parseMode(chmod);
  checkPatterns(exclude);
  const paths = sources.flatMap(({ path, heredoc }) => (heredoc ? [] : [path]));
  if (kind === 'copy' && paths.some((path) => /^https?:\/\//.test(path)))
    throw invalid("source can't be a URL for COPY");
  if (checksum === undefined) return;
  if (paths.length > 1) throw invalid("checksum can't be specified for multiple sources");
  if (!paths.some(isRemote)) throw invalid('checksum requires HTTP(S) or Git sources');
}

/** The classic builder needs at least one source file, and a folder for several. */
function checkClassicCount(count: number, dest: string, name: string): void {
  if (count === 0) throw invalid(`${name} failed: no source files were specified`);
  if (count === 1 || dest.endsWith('/')) return;
  throw invalid(
    `When using ${name} with more than one source file, the destination must be a directory and end with a /`,
  );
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

/** Returns the operands of the instruction for the history of a BuildKit image, which does not name `--from`. */
function writtenForm({ parents, chown, chmod, sources, dest }: CopyInstruction): string {
  const flags = [
    ...(parents ? ['--parents'] : []),
    ...(chown === undefined ? [] : [`--chown=${chown}`]),
    ...(chmod === undefined ? [] : [`--chmod=${chmod}`]),
  ];
  return [...flags, ...sources.map(({ path, heredoc }) => (heredoc ? `<<${path}` : path)), dest].join(' ');
}

/**
 * Returns the instruction's text in the history of a classic image. `--cache-from` recognizes the instruction by this text, so the hash in it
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
