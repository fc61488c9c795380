import { editDistance } from '../../base/text.ts';
import { expandInstruction } from '../expand.ts';
import { parseInstruction } from '../instruction-parser.ts';
import type { Instruction } from '../instructions.ts';
import { type DockerfileNode, parseDockerfile } from '../parser.ts';
import { type Environment, expandWord } from '../shell-words.ts';
import type { LintWarning, RuleName } from './rules.ts';

/** A stage as written. */
export interface LintStage {
  readonly from: DockerfileNode;
  readonly nodes: readonly DockerfileNode[];
  /** The ONBUILD instructions of its base, with the lines of its FROM. */
  readonly triggers: readonly DockerfileNode[];
  /** Name as written; empty if it has none. */
  readonly name: string;
  /** The name of the base image, expanded with the default values of the global arguments. */
  readonly base: string;
  /** Index of the earlier stage that FROM names; undefined if FROM names an image. */
  readonly parent: number | undefined;
  /** A build context with the stage's name replaces it, so only its ONBUILD instructions have an effect. */
  readonly isContext: boolean;
}

/** A Dockerfile with the facts that several checks use. */
export interface LintFile {
  readonly lines: readonly string[];
  readonly escape: string;
  /** The instructions before the first FROM. */
  readonly globals: readonly DockerfileNode[];
  /** Global arguments with their default values; without one, the value is empty. */
  readonly globalArgs: Environment;
  readonly stages: readonly LintStage[];
}

const PLATFORM_ARGS = ['TARGET', 'BUILD']
  .flatMap((side) => ['PLATFORM', 'OS', 'OSVERSION', 'ARCH', 'VARIANT'].map((name) => side + name))
  .concat('TARGETSTAGE');

export interface LintFileOpts {
  /** Returns the ONBUILD instructions of a base image or build context; none if it is not known. */
  readonly triggersOf?: (name: string) => readonly string[];
  readonly hasContext?: (name: string) => boolean;
}

/** Parses a Dockerfile for the checks. Throws DockerfileError for a syntax error. */
export function lintFileOf(
  text: string,
  { triggersOf = () => [], hasContext = () => false }: LintFileOpts = {},
): LintFile {
  const { nodes, escape: escapeChar } = parseDockerfile(text);
  const first = nodes.findIndex(isFrom);
  const globals = first < 0 ? nodes : nodes.slice(0, first);
  const globalArgs = new Map(PLATFORM_ARGS.map((name) => [name, name.endsWith('PLATFORM') ? 'linux' : '']));
  for (const node of globals) {
    const parsed = parsedNode(node);
    const known = parsed && resultOrNothing(() => expandInstruction(parsed, globalArgs, escapeChar));
    if (known?.kind === 'arg') for (const { name, value = '' } of known.args) globalArgs.set(name, value);
  }
  const stages: LintStage[] = [];
  for (const [index, from] of nodes.entries()) {
    if (!isFrom(from)) continue;
    const rest = nodes.slice(index + 1);
    const next = rest.findIndex(isFrom);
    const [written = '', , name = ''] = from.args;
    const base = resultOrNothing(() => expandWord(written, globalArgs, { escape: escapeChar })) ?? '';
    const parent = stages.findLastIndex((stage) => stage.name !== '' && isSame(stage.name, base));
    const inherited =
      stages[parent]?.nodes.flatMap(({ child }) => child ?? []) ??
      triggersOf(base).flatMap((trigger) => resultOrNothing(() => parseDockerfile(trigger).nodes) ?? []);
    stages.push({
      triggers: inherited.map((node) => ({ ...node, startLine: from.startLine, endLine: from.endLine })),
      ...{ from, name, base, nodes: next < 0 ? rest : rest.slice(0, next) },
      parent: parent < 0 ? undefined : parent,
      isContext: name !== '' && hasContext(name.toLowerCase()),
    });
  }
  const lines = text.split('\n').map((line) => line.replace(/\r$/, ''));
  return { lines, escape: escapeChar, globals, globalArgs, stages };
}

function isFrom({ name }: DockerfileNode): boolean {
  return name.toLowerCase() === 'from';
}

function isSame(a: string, b: string): boolean {
  return a.toLowerCase() === b.toLowerCase();
}

/** Parses an instruction; undefined if it is invalid. The build itself reports that error. */
export function parsedNode(node: DockerfileNode): Instruction | undefined {
  return resultOrNothing(() => parseInstruction(node));
}

export function resultOrNothing<T>(work: () => T): T | undefined {
  try {
    return work();
  } catch {
    return undefined;
  }
}

export function warn(rule: RuleName, message: string, node: DockerfileNode): LintWarning {
  return { rule, message, start: node.startLine, end: node.endLine };
}

/** An environment that records the variables that are read but not set. */
export class UsedVariables extends Map<string, string> {
  readonly missing = new Set<string>();

  override get(name: string): string | undefined {
    const value = super.get(name);
    if (value === undefined && /^[a-z_]\w*$/i.test(name)) this.missing.add(name);
    return value;
  }
}

/** Returns the known name that differs from a missing one by up to two letters. */
export function similarName(name: string, known: Iterable<string>): string | undefined {
  return [...known].find((other) => editDistance(name, other) <= Math.min(2, name.length - 1));
}
