import { ShoalError } from '#proto/base/errors.ts';
import type { MemoryFile } from '../../engine.ts';
import { canRunOn, configPlatform, formatPlatform, HOST_PLATFORM } from '../../image/platform.ts';
import { hasEmulatorFor } from '../../linux/emulators.ts';
import type { Unkeyed } from '../cache/step-key.ts';
import { StepFailed } from '../output.ts';
import type { RunStep } from '../steps/step-runner.ts';
import type { BuildStyle } from '../style.ts';
import { missingMountPoints, removeMountPoints } from './mount-points.ts';
import { prepareMounts, type ResolvedMount } from './mounts.ts';
import type { ChangedFiles, StepTools } from './step-tools.ts';

/** Settings of a step's container. */
export type ContainerSettings = Partial<Pick<RunStep, 'env' | 'network' | 'host' | 'image'>>;

/** The input of a RUN step. */
export interface RunInput extends Pick<RunStep, 'args' | 'workdir' | 'user' | 'hostname'> {
  readonly style: BuildStyle;
  /** An executable file in memory that `args` runs. */
  readonly script: { readonly path: string; readonly text: string } | undefined;
  readonly mounts: readonly ResolvedMount[];
  readonly settings: ContainerSettings;
  /** Added to `settings`: those that Docker leaves out of the key, as they describe the machine and not the image. */
  readonly machine: Unkeyed<ContainerSettings>;
}

/** Runs a command in a container of the step's base. */
export async function executeRun(input: RunInput, tools: StepTools): Promise<ChangedFiles> {
  const { folders, base } = tools;
  if (input.style === 'buildkit') checkArchitecture(tools);
  const overlay = await folders.writable(base);
  using prepared = await prepareMounts(input.mounts, tools);
  const { mounts, env } = prepared;
  const files = [...prepared.files, ...scriptFiles(input)];
  const missing = missingMountPoints(folders, overlay, [...mounts, ...files]);
  await run(input, { ...overlay, mounts, files, env }, tools);
  removeMountPoints(overlay.upper, missing);
  return { tree: overlay.upper };
}

function scriptFiles({ script }: RunInput): MemoryFile[] {
  if (!script) return [];
  return [{ destination: script.path, data: Buffer.from(script.text), uid: 0, gid: 0, mode: 0o755 }];
}

/** Throws if this machine cannot run programs of the image's architecture. Trying would give a less helpful error. */
function checkArchitecture({ base, modules }: StepTools): void {
  const platform = base ? configPlatform(base.config) : HOST_PLATFORM;
  const { hasEmulatorFor: isEmulated = hasEmulatorFor } = modules;
  if (canRunOn(platform, HOST_PLATFORM) || isEmulated(platform.architecture)) return;
  const [wanted, own] = [formatPlatform(platform), formatPlatform(HOST_PLATFORM)];
  throw new ShoalError(
    'FAILED_PRECONDITION',
    `cannot run programs for ${wanted} on this node (${own}) without an emulator: install one (apt install qemu-user-static binfmt-support), or compile in a stage FROM --platform=$BUILDPLATFORM`,
  );
}

async function run(
  { style, settings, machine, script: _script, mounts: _mounts, ...command }: RunInput,
  prepared: Pick<RunStep, 'lowers' | 'upper' | 'work' | 'env' | 'mounts' | 'files'>,
  { modules, signal, report, containerId }: StepTools,
): Promise<void> {
  signal.throwIfAborted();
  const decoders = { stdout: new TextDecoder(), stderr: new TextDecoder() };
  const { exitCode } = await modules.runner.run({
    network: 'default',
    ...command,
    ...settings,
    ...machine.value,
    ...prepared,
    id: containerId,
    env: [...(settings.env ?? []), ...(machine.value.env ?? []), ...prepared.env],
    host: { ...settings.host, ...machine.value.host },
    signal,
    output: (stream, data) => report.output(stream, decoders[stream].decode(data, { stream: true })),
  });
  signal.throwIfAborted();
  if (exitCode === 0) return;
  const line = command.args.join(' ');
  const message =
    style === 'classic'
      ? `The command '${line}' returned a non-zero code: ${exitCode}`
      : `process "${line}" did not complete successfully: exit code: ${exitCode}`;
  throw new StepFailed(message, exitCode);
}
