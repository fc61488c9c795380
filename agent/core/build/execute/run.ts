import { chmodSync, rmdirSync, unlinkSync } from 'node:fs';
import { basename, dirname, join, relative } from 'node:path';
import { humanSize } from '#proto/base/bytes.ts';
import { codeOf, messageOf, refused, ShoalError, subcodeOf } from '#proto/base/errors.ts';
import type { BuildStyle } from '#proto/dockerfile/style.ts';
import { canRunOn, configPlatform, formatPlatform, HOST_PLATFORM } from '#proto/image/platform.ts';
import { nameOf } from '#proto/image/tar-entry.ts';
import type { InstructionResult, RunRequest } from '../../containers/instructions/instruction-runner.ts';
import type { MountPoint } from '../../containers/record.ts';
import type { MemoryFile } from '../../engine.ts';
import { lstatIfExists } from '../../image/tree/attributes.ts';
import { hasEmulatorFor } from '../../linux/emulators.ts';
import { isEmptyFolder } from '../../linux/files/folder.ts';
import { Handle } from '../../linux/files/handle.ts';
import { isWithin } from '../../linux/files/mounts.ts';
import { pathInRoot } from '../../linux/files/root-path.ts';
import type { Unkeyed } from '../cache/instruction-key.ts';
import type { BuildFolders, WritableOverlay } from '../folders.ts';
import { InstructionFailed } from '../output.ts';
import type { ChangedFiles, InstructionTools } from './instruction-tools.ts';
import { prepareMounts, type ResolvedMount } from './mounts.ts';

/** Settings of an instruction's container. */
type ContainerSettings = Partial<Pick<RunRequest, 'env' | 'network' | 'project' | 'host' | 'image'>> & {
  /** `--rm=false`: the container is also kept if its command succeeds. */
  readonly keepsSuccess?: boolean;
};

/** The input of a RUN instruction. */
export interface RunInput extends Pick<RunRequest, 'args' | 'workdir' | 'user' | 'hostname'> {
  readonly style: BuildStyle;
  /** An executable file in memory that `args` runs. */
  readonly script: { readonly path: string; readonly text: string } | undefined;
  readonly mounts: readonly ResolvedMount[];
  readonly settings: ContainerSettings;
  /** Added to `settings`: those that Docker leaves out of the key, as they describe the machine and not the image. */
  readonly machine: Unkeyed<ContainerSettings>;
}

/** Runs a command in a container of the instruction's base. */
export async function executeRun(input: RunInput, tools: InstructionTools): Promise<ChangedFiles> {
  const { folders, base } = tools;
  if (input.style === 'buildkit') checkArchitecture(tools);
  const overlay = await folders.writable(base);
  using prepared = await prepareMounts(input.mounts, tools);
  const { env, sockets } = prepared;
  const mounts = withTmpfsModes(folders, overlay, prepared.mounts);
  const files = [...prepared.files, ...scriptFiles(input)];
  const missing = missingMountPoints(folders, overlay, [...mounts, ...files]);
  const kept = input.machine.value.keepsSuccess && {
    copyChanges: (target: string) => copyChanges(overlay, target, tools),
  };
  await run(input, { ...overlay, ...kept, mounts, files, env, sockets }, tools);
  removeMountPoints(overlay.upper, missing);
  return { tree: overlay.upper };
}

/** Copies the changes of an instruction through an archive, which keeps the marks of deleted files. */
async function copyChanges(
  { upper, lowers }: WritableOverlay,
  target: string,
  { folders, modules, signal }: InstructionTools,
): Promise<void> {
  const { pool } = modules.images.store;
  const blob = folders.fresh('changes');
  await pool.run('pack', { tree: upper, target: blob, whiteouts: true }, { signal });
  await pool.run('unpack', { blob, target, lowers }, { signal });
}

function scriptFiles({ script }: RunInput): MemoryFile[] {
  if (!script) return [];
  return [{ destination: script.path, data: Buffer.from(script.text), uid: 0, gid: 0, mode: 0o755 }];
}

/** Throws if this machine cannot run programs of the image's architecture. Trying would give a less helpful error. */
function checkArchitecture({ base, modules }: InstructionTools): void {
  const platform = base ? configPlatform(base.config) : HOST_PLATFORM;
  const { hasEmulatorFor: isEmulated = hasEmulatorFor } = modules;
  if (canRunOn(platform, HOST_PLATFORM) || isEmulated(platform.architecture)) return;
  const [wanted, own] = [formatPlatform(platform), formatPlatform(HOST_PLATFORM)];
  throw refused(
    `cannot run programs for ${wanted} on this node (${own}) without an emulator: install one (apt install qemu-user-static binfmt-support), or compile in a stage FROM --platform=$BUILDPLATFORM`,
  );
}

async function run(
  { style, settings, machine, script: _script, mounts: _mounts, ...command }: RunInput,
  prepared: Pick<
    RunRequest,
    'lowers' | 'upper' | 'work' | 'env' | 'mounts' | 'files' | 'sockets' | 'copyChanges'
  >,
  { modules, signal, report, containerId }: InstructionTools,
): Promise<void> {
  signal.throwIfAborted();
  const decoders = { stdout: new TextDecoder(), stderr: new TextDecoder() };
  const line = command.args.join(' ');
  const running = modules.runner.run({
    style,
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
  const { exitCode, outOfMemory } = await (style === 'classic'
    ? running
    : running.catch((error: unknown) => startFailure(error, line, report)));
  signal.throwIfAborted();
  if (exitCode === 0) return;
  const message =
    style === 'classic'
      ? `The command '${line}' returned a non-zero code: ${exitCode}`
      : `${notCompleted(line)}: exit code: ${exitCode}`;
  throw new InstructionFailed(
    outOfMemory ? `${message}: ${outOfMemoryText(outOfMemory)}` : message,
    exitCode,
  );
}

function outOfMemoryText({
  limitBytes,
  swapBytes,
  isRequested,
}: NonNullable<InstructionResult['outOfMemory']>): string {
  const had = `out of memory: the step could use at most ${humanSize(limitBytes)}`;
  const swap = swapBytes > 0 ? ` and ${humanSize(swapBytes)} of swap` : '';
  return isRequested
    ? `${had}, the limit of this build. Raise --memory, or run fewer jobs in parallel`
    : `${had}${swap}, which is what this node can spare for all its builds. Run fewer jobs in parallel, add memory or swap, or build on another machine with "shoal deploy --build-on CONTEXT"`;
}

/**
 * In BuildKit, a program that cannot be started ends with exit code 1, and the reason is its output. If the fault is the node's,
 * the error has the reason too, because `docker build -q` shows no output.
 */
async function startFailure(
  error: unknown,
  line: string,
  report: InstructionTools['report'],
): Promise<InstructionResult> {
  if (subcodeOf(error) === 'no-user')
    throw new ShoalError(codeOf(error), `${notCompleted(line)}: ${messageOf(error)}`, { cause: error });
  const reason = /unable to start container process: .*/s
    .exec(messageOf(error))?.[0]
    .replace(/: unknown$/, '');
  if (reason === undefined) throw error;
  await report.output('stderr', `${reason}\n`);
  if (codeOf(error) === 'INTERNAL')
    throw new InstructionFailed(`${notCompleted(line)}: exit code: 1: ${reason}`, 1);
  return { exitCode: 1 };
}

function notCompleted(line: string): string {
  return `process "${line}" did not complete successfully`;
}

/** crun creates the parents of mount points with the sticky bit, which they do not have in Docker's images. */
const CRUN_FOLDER_MODE = 0o1755;

/**
 * Returns the paths that the container runtime will create as mount points, because the image lacks them. They are
 * relative to the root; folders come after their content.
 */
function missingMountPoints(
  folders: BuildFolders,
  { lowers }: Pick<WritableOverlay, 'lowers'>,
  mounts: readonly { readonly destination: string }[],
): string[] {
  if (mounts.length === 0) return [];
  const root = folders.mount(lowers);
  try {
    const missing = new Set<string>();
    // The instruction gets an empty folder in place of a link or file at /etc.
    const hasOwnEtc = lstatIfExists(nameOf(join(root, 'etc')))?.isDirectory() ?? false;
    for (const { destination } of mounts) {
      const isNew = !hasOwnEtc && isWithin(destination, '/etc');
      const place = isNew ? join(root, destination) : pathInRoot(root, destination);
      for (let path = place; path !== root && (isNew || isMissing(path)); path = dirname(path))
        missing.add(relative(root, path));
    }
    return [...missing].sort().reverse();
  } finally {
    folders.unmount(root);
  }
}

/** Gives each tmpfs the mode of the image's folder that it hides, as Docker's runtime does. */
function withTmpfsModes(
  folders: BuildFolders,
  { lowers }: Pick<WritableOverlay, 'lowers'>,
  mounts: readonly MountPoint[],
): readonly MountPoint[] {
  if (!mounts.some(({ type }) => type === 'tmpfs')) return mounts;
  using stack = new DisposableStack();
  const root = stack.adopt(folders.mount(lowers), (path) => folders.unmount(path));
  return mounts.map((mount) => {
    const hidden = mount.type === 'tmpfs' && lstatIfExists(nameOf(pathInRoot(root, mount.destination)));
    if (!hidden) return mount;
    return { ...mount, options: [...(mount.options ?? []), `mode=${(hidden.mode & 0o7777).toString(8)}`] };
  });
}

function isMissing(path: string): boolean {
  return lstatIfExists(nameOf(path)) === undefined;
}

/** Removes mount points from the changed files of an instruction, unless the instruction has put content there. */
export function removeMountPoints(upper: string, paths: readonly string[]): void {
  using root = Handle.open(upper);
  for (const name of paths) {
    // The instruction may have replaced a parent folder by a symbolic link, which must not be followed onto the host.
    using parent = root.folderBelow(dirname(name));
    if (parent === undefined) continue;
    const path = join(parent.path, basename(name));
    const stats = lstatIfExists(nameOf(path));
    if (stats?.isDirectory() && isEmptyFolder(path)) rmdirSync(path);
    else if (stats?.isDirectory() && (stats.mode & 0o7777) === CRUN_FOLDER_MODE) chmodSync(path, 0o755);
    else if (stats?.isFile() && stats.size === 0) unlinkSync(path);
  }
}
