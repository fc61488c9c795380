import { readDockerfile } from './instruction-parser.ts';
import type { Instruction, Stage } from './instructions.ts';
import { descriptionOf } from './lint/descriptions.ts';
import { type LintFile, lintFileOf } from './lint/lint-file.ts';
import { mountsAsWritten, type RunMount } from './run-mounts.ts';

export interface Target {
  /** Empty for a stage without a name. */
  readonly name: string;
  readonly isDefault: boolean;
  readonly description: string;
  readonly base: string;
  readonly platform: string;
  readonly line: number;
}

/** Returns the stages of a Dockerfile that a client can build. Pure. */
export function targetsOf(text: string): Target[] {
  const { stages } = readDockerfile(text);
  const file = lintFileOf(text);
  return file.stages.map(({ from, name }, index) => ({
    name: name.toLowerCase(),
    isDefault: index === stages.length - 1,
    description: descriptionOf(file, from, name),
    base: stages[index]?.base ?? '',
    platform: stages[index]?.platform ?? '',
    line: from.startLine,
  }));
}

interface OutlineArg {
  readonly name: string;
  readonly description: string;
  readonly value: string;
  readonly line: number;
}

/** A secret, an SSH agent or a cache folder that instructions mount. */
export interface OutlineMount {
  readonly id: string;
  readonly required: boolean;
  readonly line: number;
}

/** What a build takes from its client. */
export interface Outline {
  readonly name: string;
  readonly description: string;
  readonly args: readonly OutlineArg[];
  readonly secrets: readonly OutlineMount[];
  readonly ssh: readonly OutlineMount[];
  readonly caches: readonly OutlineMount[];
}

/**
 * Returns the arguments, secrets, SSH agents and caches of these stages; the last one is the target. `given` has the
 * values of `--build-arg`. Pure.
 */
export function outlineOf(
  text: string,
  indexes: readonly number[],
  given: ReadonlyMap<string, string>,
): Outline {
  const dockerfile = readDockerfile(text);
  const file = lintFileOf(text);
  const stages = indexes.flatMap((index) => dockerfile.stages[index] ?? []);
  const instructions = stages.flatMap((stage) => stage.instructions);
  const target = file.stages[indexes.at(-1) ?? -1];
  const mounts = instructions.flatMap((instruction) =>
    instruction.kind === 'run'
      ? mountsAsWritten(instruction.mounts).map((mount) => ({ mount, line: instruction.line ?? 0 }))
      : [],
  );
  const ofType = (type: 'secret' | 'ssh' | 'cache'): OutlineMount[] => distinct(mounts, type);
  return {
    name: target?.name.toLowerCase() ?? '',
    description: target ? descriptionOf(file, target.from, target.name) : '',
    args: argsOf(file, [...usedGlobals(dockerfile.metaArgs, stages), ...instructions], given),
    secrets: ofType('secret'),
    ssh: ofType('ssh'),
    caches: ofType('cache'),
  };
}

/** Returns the global arguments that the FROM instructions use. */
function usedGlobals(metaArgs: readonly Instruction[], stages: readonly Stage[]): Instruction[] {
  const texts = stages.map(({ base, platform = '' }) => `${base} ${platform}`).join(' ');
  const names = new Set([...texts.matchAll(/\$\{?(\w+)/g)].map(([, name]) => name));
  return metaArgs.filter((one) => one.kind === 'arg' && one.args.some(({ name }) => names.has(name)));
}

function argsOf(
  file: LintFile,
  instructions: readonly Instruction[],
  given: ReadonlyMap<string, string>,
): OutlineArg[] {
  const found = new Map<string, OutlineArg>();
  for (const instruction of instructions) {
    if (instruction.kind !== 'arg') continue;
    const { line = 0 } = instruction;
    const node = [...file.globals, ...file.stages.flatMap(({ nodes }) => nodes)].find(
      ({ startLine }) => startLine === line,
    );
    for (const { name, value } of instruction.args) {
      const description = node ? descriptionOf(file, node, name) : '';
      const known = found.get(name);
      found.set(name, {
        name,
        description: description || (known?.description ?? ''),
        value: given.get(name) ?? value ?? known?.value ?? file.globalArgs.get(name) ?? '',
        line: known?.line ?? line,
      });
    }
  }
  return [...found.values()];
}

function distinct(
  mounts: readonly { readonly mount: RunMount; readonly line: number }[],
  type: RunMount['type'],
): OutlineMount[] {
  const found = new Map<string, OutlineMount>();
  for (const { mount, line } of mounts) {
    if (mount.type !== type || !('id' in mount)) continue;
    const required = 'required' in mount && mount.required;
    const known = found.get(mount.id);
    found.set(mount.id, {
      id: mount.id,
      required: required || known?.required === true,
      line: known?.line ?? line,
    });
  }
  return [...found.values()];
}
