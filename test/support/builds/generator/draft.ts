import type { CaseFiles } from '../build-case.ts';
import type { Choices } from './choices.ts';

/** Relative paths that exist in a context, an image or a stage. A link counts as what it points to. */
export interface Paths {
  readonly files: string[];
  readonly folders: string[];
}

export interface Stage {
  /** Its name, or its index if it has none. */
  readonly name: string;
  /** Whether RUN finds a shell. */
  readonly hasShell: boolean;
  readonly paths: Paths;
  readonly instructions: string[];
  isRoot: boolean;
}

/** A build while it is generated. Instructions add the arguments, secrets and contexts that they need. */
export interface Draft {
  readonly choose: Choices;
  /** Only what the classic builder knows may be used. */
  readonly isClassic: boolean;
  /** Whether features may be used that BuildKit 0.13 lacks. */
  readonly isNewer: boolean;
  /** Whether instructions may show what earlier instructions have left in cache mounts. */
  readonly readsCacheMounts: boolean;
  /** The Dockerfile's escape character. */
  readonly escape: string;
  readonly files: CaseFiles;
  /** Paths of the context that its ignore file probably leaves in. */
  readonly context: Paths;
  readonly globalArgs: string[];
  /** The finished stages. */
  readonly stages: Stage[];
  readonly buildArgs: Record<string, string>;
  readonly secrets: Record<string, string>;
  readonly contexts: Record<string, CaseFiles | string>;
  readonly ssh: Set<string>;
  readonly flags: Set<string>;
  /** Returns a number that it has not returned before, for names. */
  nextNumber(): number;
}

/** Returns the weight of an alternative that only BuildKit knows. */
export function ifBuildkit({ isClassic }: Draft, weight: number): number {
  return isClassic ? 0 : weight;
}

/** Returns the weight of an alternative that BuildKit 0.13 does not know. */
export function ifNewer({ isNewer }: Draft, weight: number): number {
  return isNewer ? weight : 0;
}
