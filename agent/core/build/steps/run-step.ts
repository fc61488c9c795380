import { ShoalError } from '#proto/base/errors.ts';
import type { MemoryFile } from '../../engine.ts';
import { canRunOn, configPlatform, formatPlatform, HOST_PLATFORM } from '../../image/platform.ts';
import { hasEmulatorFor } from '../../linux/emulators.ts';
import { contentOf, type Heredoc } from '../language/heredoc.ts';
import type { CommandLine, RunInstruction } from '../language/instructions.ts';
import { StepFailed } from '../output.ts';
import type { StageBuild } from '../stage-build.ts';
import { commandArguments, shellOf } from './metadata.ts';
import { missingMountPoints, removeMountPoints } from './mount-points.ts';
import { mountKeys, prepareMounts } from './run-mounts.ts';
import type { RunStep } from './step-runner.ts';

/** The folder in a step's container where BuildKit puts heredocs that begin with `#!`. */
const SCRIPTS_FOLDER = '/dev/pipes/';

/**
 * Runs the command of a RUN instruction in a container of the current image. The changed files become the next layer.
 */
export async function runStep(stage: StageBuild, instruction: RunInstruction): Promise<void> {
  checkPrivileges(instruction, stage);
  const { args, script } = commandOf(instruction.command, stage);
  const visible = stage.visibleArgs();
  const command = withArgs(stage, visible, args);
  const scriptKey = script === undefined ? [] : [Buffer.from(script.data).toString()];
  const { hostname } = stage.build.options;
  const hostKey = hostname === undefined ? [] : [`hostname ${hostname}`];
  const key = [...(await mountKeys(stage, instruction.mounts)), ...hostKey, ...scriptKey, ...command];
  if (await stage.fromCache(key)) return;
  checkArchitecture(stage);
  await stage.withContainerMessages(async (id) => {
    const { folders } = stage.build;
    const overlay = await folders.writable(stage.image);
    using prepared = await prepareMounts(stage, instruction.mounts);
    const { mounts } = prepared;
    const files = [...prepared.files, ...(script ? [script] : [])];
    const variables = [...stage.environment()].map(([name, value]) => `${name}=${value}`);
    const env = [...variables, ...prepared.env];
    const missing = missingMountPoints(folders, overlay, [...mounts, ...files]);
    await run(stage, { id, ...overlay, args, env, mounts, files }, instruction);
    removeMountPoints(overlay.upper, missing);
    await stage.commitFiles(key, `RUN ${recordedCommand(stage, args)} # buildkit`, overlay.upper);
  });
}

function checkPrivileges({ network, insecure }: RunInstruction, { build }: StageBuild): void {
  const { allowInsecure, allowHostNetwork } = build.options;
  const missing = [
    ...(network === 'host' && !allowHostNetwork ? ['network.host'] : []),
    ...(insecure && !allowInsecure ? ['security.insecure'] : []),
  ];
  if (missing[0] !== undefined)
    throw new ShoalError('FORBIDDEN', `${missing[0]} is not allowed: build with --allow ${missing[0]}`);
}

/** Throws if this machine cannot run programs of the image's architecture. Trying would give a less helpful error. */
function checkArchitecture({ image, build }: StageBuild): void {
  const platform = image ? configPlatform(image.config) : HOST_PLATFORM;
  const { hasEmulatorFor: isEmulated = hasEmulatorFor } = build.modules;
  if (build.style === 'classic' || canRunOn(platform, HOST_PLATFORM) || isEmulated(platform.architecture))
    return;
  const [wanted, own] = [formatPlatform(platform), formatPlatform(HOST_PLATFORM)];
  throw new ShoalError(
    'FAILED_PRECONDITION',
    `cannot run programs for ${wanted} on this node (${own}) without an emulator: install one (apt install qemu-user-static binfmt-support), or compile in a stage FROM --platform=$BUILDPLATFORM`,
  );
}

type Prepared = Pick<RunStep, 'id' | 'lowers' | 'upper' | 'work' | 'args' | 'env' | 'mounts' | 'files'>;

async function run(
  stage: StageBuild,
  prepared: Prepared,
  { network, insecure }: RunInstruction,
): Promise<void> {
  const { modules, options, signal, style } = stage.build;
  signal.throwIfAborted();
  const decoders = { stdout: new TextDecoder(), stderr: new TextDecoder() };
  const { exitCode } = await modules.runner.run({
    ...prepared,
    ...(stage.image && !options.forceRemove && { image: { id: stage.image.id, config: stage.run } }),
    workdir: stage.run.WorkingDir ?? '/',
    user: stage.run.User ?? '',
    network: network === undefined || network === 'default' ? options.network : network,
    ...(options.hostname !== undefined && { hostname: options.hostname }),
    host: insecure ? { ...options.host, Privileged: true } : options.host,
    signal,
    output: (stream, data) => {
      const text = decoders[stream].decode(data, { stream: true });
      return stage.report.output(stream, text);
    },
  });
  signal.throwIfAborted();
  if (exitCode === 0) return;
  const command = prepared.args.join(' ');
  const message =
    style === 'classic'
      ? `The command '${command}' returned a non-zero code: ${exitCode}`
      : `process "${command}" did not complete successfully: exit code: ${exitCode}`;
  throw new StepFailed(message, exitCode);
}

/** Returns the command for BuildKit's history, preceded by the stage's ARG declarations: `|2 B=2 A=1 /bin/sh -c …`. */
function recordedCommand(stage: StageBuild, args: readonly string[]): string {
  const values = stage.environment();
  const declared = stage.args.declarations().map((name) => `${name}=${values.get(name) ?? ''}`);
  return [...(declared.length > 0 ? [`|${declared.length}`] : []), ...declared, ...args].join(' ');
}

/**
 * Returns the command for the classic history and the cache key, preceded by the build arguments: `|2 A=1 B=2 /bin/sh -c
 * …`.
 */
function withArgs(
  stage: StageBuild,
  visible: ReadonlyMap<string, string>,
  args: readonly string[],
): string[] {
  const counting = [...visible].filter(([name]) => stage.build.args.isRecorded(name));
  if (visible.size === 0) return [...args];
  const env = counting.map(([name, value]) => `${name}=${value}`).sort();
  return [`|${env.length}`, ...env, ...args];
}

interface Command {
  readonly args: readonly string[];
  /** The file that `args` runs. */
  readonly script?: MemoryFile;
}

/**
 * Returns the arguments to run. If the line consists of a single heredoc, that is the script to run; otherwise the
 * shell parses the heredocs itself.
 */
function commandOf(command: CommandLine, stage: StageBuild): Command {
  const [line = ''] = command.words;
  const [first] = command.heredocs;
  if (!command.shell || !first) return { args: commandArguments(command, stage.run) };
  const isScript = command.heredocs.length === 1 && /^<<-?\s*["']?[^\s"']+["']?$/.test(line.trim());
  const text = isScript ? contentOf(first) : [line, ...command.heredocs.map(heredocText)].join('\n');
  if (!isScript || !text.startsWith('#!')) return { args: [...shellOf(stage.run), text] };
  const destination = `${SCRIPTS_FOLDER}${first.name}`;
  const script = { destination, data: Buffer.from(text), uid: 0, gid: 0, mode: 0o755 };
  return { args: [...shellOf(stage.run), destination], script };
}

/** Returns a heredoc in shell syntax: content and end marker, with the tabs of `<<-`. */
function heredocText(heredoc: Heredoc): string {
  return heredoc.content + heredoc.name;
}
