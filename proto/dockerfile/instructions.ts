import type { HealthConfig } from '../image/health-config.ts';
import type { Heredoc } from './heredoc.ts';
import type { RunMount, WrittenMount } from './run-mounts.ts';

/*
 * Parsed Dockerfile instructions. Variables in them are not expanded yet.
 */

/** The command of RUN, CMD or ENTRYPOINT: either a list of arguments or a line for the shell. */
export interface CommandLine {
  readonly words: readonly string[];
  /** True if `words` is a single line that the stage's shell runs. */
  readonly shell: boolean;
  readonly heredocs: readonly Heredoc[];
}

export interface KeyValue {
  readonly name: string;
  readonly value: string;
}

export interface CopySource {
  /** A path or pattern; for a heredoc, its name. */
  readonly path: string;
  readonly heredoc?: Heredoc;
}

export interface CopyInstruction {
  readonly kind: 'add' | 'copy';
  readonly sources: readonly CopySource[];
  readonly dest: string;
  /** Name or number of an earlier stage, or an image reference. */
  readonly from?: string;
  readonly chown?: string;
  readonly chmod?: string;
  /** Files that are not copied: patterns as in `.dockerignore`, relative to each source folder. */
  readonly exclude: readonly string[];
  /** Keep the parent folders of sources: all of them, or those after `/./`. */
  readonly parents: boolean;
  /** Expected digest of a file that ADD downloads, or commit of a Git repository. */
  readonly checksum?: string;
  /** For ADD of a Git repository: copy its folder `.git` as well. */
  readonly keepGitDir?: boolean;
  /** For ADD: whether to unpack archives. By default, local archives are unpacked and downloaded ones are not. */
  readonly unpack?: boolean;
}

export interface RunInstruction<Mount = RunMount> {
  readonly kind: 'run';
  readonly command: CommandLine;
  /** Network of the instruction: `default`, `none` or `host`. */
  readonly network?: string;
  readonly mounts: readonly Mount[];
  /** `--security=insecure`: the command has all privileges. */
  readonly insecure: boolean;
}

/** An instruction's source text, joined into one line, and its first and last line number (from 1). */
export interface Written {
  readonly text: string;
  /** Absent for instructions that do not come from the Dockerfile. */
  readonly line?: number;
  readonly endLine?: number;
}

export interface ArgDeclaration {
  readonly name: string;
  readonly value?: string;
}

/** An instruction after the expansion of its variables. */
export type ExpandedInstruction = Instruction<RunMount>;

export type Instruction<Mount = WrittenMount> = Written &
  (
    | { readonly kind: 'arg'; readonly args: readonly ArgDeclaration[] }
    | { readonly kind: 'env'; readonly pairs: readonly KeyValue[] }
    | { readonly kind: 'label'; readonly pairs: readonly KeyValue[]; readonly literal?: true }
    | { readonly kind: 'maintainer'; readonly name: string }
    | CopyInstruction
    | RunInstruction<Mount>
    | { readonly kind: 'cmd' | 'entrypoint'; readonly command: CommandLine }
    | { readonly kind: 'healthcheck'; readonly config: HealthConfig }
    | { readonly kind: 'expose'; readonly ports: readonly string[] }
    | { readonly kind: 'user'; readonly user: string }
    | { readonly kind: 'workdir'; readonly path: string }
    | { readonly kind: 'volume'; readonly paths: readonly string[] }
    | { readonly kind: 'stopsignal'; readonly signal: string }
    | { readonly kind: 'shell'; readonly words: readonly string[] }
    | { readonly kind: 'onbuild'; readonly expression: string }
  );

/** A stage with its FROM instruction. */
export interface Stage extends Written {
  readonly base: string;
  /** Stage name in lower case. */
  readonly name?: string;
  readonly platform?: string;
  readonly instructions: readonly Instruction[];
  /** The build context with the stage's name has replaced its base and its instructions. As in BuildKit, ONBUILD stays. */
  readonly isContext?: true;
}

export interface Dockerfile {
  readonly escape: string;
  /** ARG instructions before the first FROM. */
  readonly metaArgs: readonly Extract<Instruction, { kind: 'arg' }>[];
  readonly stages: readonly Stage[];
  readonly warnings: readonly string[];
}
