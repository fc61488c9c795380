import { readDockerfile } from '#proto/dockerfile/instruction-parser.ts';
import type { BuildCase } from '../build-case.ts';

/** An instruction of a Dockerfile. */
export interface Part {
  /** The keyword in lower case. */
  readonly kind: string;
  /** As written, with its heredocs and the comments after it. */
  readonly text: string;
  /** Index of its stage; -1 before the first FROM. */
  readonly stage: number;
  readonly stageName: string | undefined;
}

/** Returns the instructions of a case; none if its Dockerfile is invalid. */
export function outlineOf({ dockerfile, isClassic }: BuildCase): Part[] {
  try {
    const { metaArgs, stages } = readDockerfile(dockerfile, isClassic ? 'classic' : 'buildkit');
    const starts = [
      ...metaArgs.map(({ kind, line }) => ({ kind, line, stage: -1, stageName: undefined })),
      ...stages.flatMap(({ line: first, name: stageName, instructions }, stage) =>
        [{ kind: 'from', line: first }, ...instructions].map(({ kind, line }) => ({
          kind,
          line,
          stage,
          stageName,
        })),
      ),
    ];
    const lines = dockerfile.split(/(?<=\n)/);
    return starts.map(({ line = 1, ...part }, at) => {
      const end = (starts[at + 1]?.line ?? lines.length + 1) - 1;
      return { ...part, text: lines.slice(line - 1, end).join('') };
    });
  } catch {
    return [];
  }
}

/** Replaces the first instruction with this text. */
export function replacing(text: string, replacement: string): (given: BuildCase) => BuildCase {
  return (given) => {
    const parts = outlineOf(given).map((part) => part.text);
    const at = parts.indexOf(text);
    if (at < 0) return given;
    const directives = given.dockerfile.slice(0, given.dockerfile.length - parts.join('').length);
    return { ...given, dockerfile: directives + parts.with(at, replacement).join('') };
  };
}

/** True if the instruction may read the context. A trigger may, in a later stage. */
export function readsFiles({ kind, text }: Part): boolean {
  return ['copy', 'add', 'onbuild'].includes(kind) || (kind === 'run' && text.includes('--mount'));
}
