import { codeOf, messageOf, ShoalError } from '#proto/base/errors.ts';
import { expandInstruction } from '#proto/dockerfile/expand.ts';
import { parseInstruction } from '#proto/dockerfile/instruction-parser.ts';
import type { ExpandedInstruction, Instruction } from '#proto/dockerfile/instructions.ts';
import { parseDockerfile } from '#proto/dockerfile/parser.ts';
import type { RunConfig } from '../image/run-config.ts';
import { applyMetadata, type MetadataInstruction, type StageConfig } from './instructions/metadata.ts';
import { workdirIn } from './instructions/workdir.ts';

const ALLOWED: readonly Instruction['kind'][] = [
  'cmd',
  'entrypoint',
  'env',
  'expose',
  'healthcheck',
  'label',
  'onbuild',
  'stopsignal',
  'user',
  'volume',
  'workdir',
];

/**
 * Applies the `--change` options of `docker commit` and `docker import`. INVALID_ARGUMENT for instructions that do not
 * set container defaults.
 */
export function applyChanges(run: RunConfig, changes: readonly string[]): RunConfig {
  const lines = changes.filter((change) => change.trim() !== '').join('\n');
  if (lines === '') return run;
  try {
    const { nodes, escape: escapeChar } = parseDockerfile(lines);
    let config: StageConfig = { run, cmdSet: false, author: '' };
    for (const node of nodes) {
      const instruction = parseInstruction(node);
      if (!ALLOWED.includes(instruction.kind))
        throw new Error(`${node.name.toLowerCase()} is not a valid change command`);
      config = applyInstruction(
        config,
        expandInstruction(instruction, environmentOf(config.run), escapeChar),
      );
    }
    return config.run;
  } catch (error) {
    const code = codeOf(error) === 'INTERNAL' ? 'INVALID_ARGUMENT' : codeOf(error);
    throw new ShoalError(code, messageOf(error), { cause: error });
  }
}

function applyInstruction(config: StageConfig, instruction: ExpandedInstruction): StageConfig {
  if (instruction.kind !== 'workdir') return applyMetadata(instruction as MetadataInstruction, config).config;
  return {
    ...config,
    run: { ...config.run, WorkingDir: workdirIn(config.run.WorkingDir, instruction.path) },
  };
}

/** Returns the environment variables of an image. */
export function environmentOf(run: RunConfig): Map<string, string> {
  return new Map(
    (run.Env ?? []).map((item) => {
      const equals = item.indexOf('=');
      return equals < 0 ? [item, ''] : [item.slice(0, equals), item.slice(equals + 1)];
    }),
  );
}
