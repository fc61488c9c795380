import { invalid } from '#proto/base/errors.ts';
import { expandInstruction } from '#proto/dockerfile/expand.ts';
import { parseInstruction } from '#proto/dockerfile/instruction-parser.ts';
import type { ArgDeclaration, Instruction } from '#proto/dockerfile/instructions.ts';
import { parseDockerfile } from '#proto/dockerfile/parser.ts';
import { withInvalidArgument } from '../build.ts';
import { environmentOf } from '../changes.ts';
import { executeWorkdir } from '../execute/copy.ts';
import type { StageBuild } from '../stage-build.ts';
import { performCopy } from './copy.ts';
import type { MetadataChange } from './metadata.ts';
import { applyMetadata, type MetadataInstruction, portsOf } from './metadata.ts';
import { performRun } from './run.ts';
import { workdirIn, workdirOf } from './workdir.ts';

/** Runs one instruction of a stage. */
export async function performInstruction(stage: StageBuild, written: Instruction): Promise<void> {
  if (written.kind === 'arg') return await performArg(stage, written.args);
  const { dockerfile } = stage.build;
  const instruction = withInvalidArgument(() =>
    expandInstruction(written, stage.environment(), dockerfile.escape),
  );
  switch (instruction.kind) {
    case 'run':
      return await performRun(stage, instruction);
    case 'add':
    case 'copy':
      return await performCopy(stage, instruction);
    case 'workdir':
      return await performWorkdir(stage, instruction.path);
    default:
      return await performMetadata(stage, instruction as MetadataInstruction);
  }
}

async function performMetadata(stage: StageBuild, instruction: MetadataInstruction): Promise<void> {
  const change = applyMetadata(instruction, stage.config);
  const { config, comment, note } =
    stage.build.style === 'buildkit' ? withBuildkitHistory(instruction, change) : change;
  stage.config = config;
  if (instruction.kind === 'env') stage.args.hide(instruction.pairs.map(({ name }) => name));
  if (note !== undefined) await stage.report.note(note);
  if (comment !== undefined) await stage.commitMetadata(comment);
}

async function performArg(stage: StageBuild, args: readonly ArgDeclaration[]): Promise<void> {
  const words = withInvalidArgument(() => stage.args.declare(args, environmentOf(stage.run)));
  await stage.commitMetadata(`ARG ${words.join(' ')}`);
}

async function performWorkdir(stage: StageBuild, requested: string): Promise<void> {
  const path = workdirOf(stage.run.WorkingDir, requested, stage.build.style);
  stage.change({ WorkingDir: path });
  if (stage.build.style === 'buildkit' && path === '/') return await stage.commitMetadata(`WORKDIR ${path}`);
  const command = stage.metadataCommand(`#(nop) WORKDIR ${path}`);
  const { style } = stage.build;
  const user = stage.run.User ?? '';
  const input = {
    dest: workdirIn('/', path),
    style,
    ...(style === 'buildkit' && user !== '' && { chown: user }),
  };
  await stage.commitFiles({ input, command, text: `WORKDIR ${path}`, hasContainer: true }, executeWorkdir);
}

/** Runs the ONBUILD instructions of the base image. */
export async function runTriggers(stage: StageBuild): Promise<void> {
  const triggers = stage.run.OnBuild ?? [];
  if (triggers.length === 0) return;
  stage.change({ OnBuild: null });
  await stage.report.note(`# Executing ${triggers.length} build trigger${triggers.length > 1 ? 's' : ''}\n`);
  for (const trigger of triggers) {
    const instruction = withInvalidArgument(() => {
      const [node, ...more] = parseDockerfile(trigger).nodes;
      if (!node || more.length > 0) throw invalid('onbuild trigger should be a single expression');
      return parseInstruction(node);
    });
    await performInstruction(stage, instruction);
  }
}

/** A metadata change. `comment` is absent if BuildKit writes no history entry for the instruction. */
type RecordedChange = Omit<MetadataChange, 'comment'> & { readonly comment?: string };

/** Returns the change with the fields and the history text that BuildKit writes for the instruction. */
function withBuildkitHistory(instruction: MetadataInstruction, change: MetadataChange): RecordedChange {
  const { config, comment } = change;
  switch (instruction.kind) {
    case 'cmd':
      return { config: { ...config, run: { ...config.run, ArgsEscaped: true } }, comment };
    case 'expose': {
      const ports = new Set(instruction.ports.flatMap(portsOf));
      return {
        config,
        comment: `EXPOSE map[${[...ports]
          .sort()
          .map((port) => `${port}:{}`)
          .join(' ')}]`,
      };
    }
    case 'onbuild':
      return { config };
    case 'label':
      return instruction.literal ? { config } : { config, comment };
    default:
      return { config, comment };
  }
}
