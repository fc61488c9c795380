import { invalid, ShoalError } from '#proto/base/errors.ts';
import { contentOf, heredocOf, withHeredocs } from '#proto/dockerfile/heredoc.ts';
import type { CommandLine, RunInstruction } from '#proto/dockerfile/instructions.ts';
import type { RunMount } from '#proto/dockerfile/run-mounts.ts';
import { imagePrefixOf } from '#proto/types/access/image-names.ts';
import { keyOf, unkeyed } from '../cache/instruction-key.ts';
import { environmentOf } from '../changes.ts';
import type { MountedFiles, ResolvedMount } from '../execute/mounts.ts';
import { executeRun, type RunInput } from '../execute/run.ts';
import { contextFolder, filesFrom } from '../sources.ts';
import type { StageBuild } from '../stage-build.ts';
import { commandArguments, shellOf } from './metadata.ts';
import { workdirIn } from './workdir.ts';

/** The folder in an instruction's container where BuildKit puts heredocs that begin with `#!`. */
const SCRIPTS_FOLDER = '/dev/pipes/';

/**
 * Runs the command of a RUN instruction in a container of the current image. The changed files become the next layer.
 */
export async function performRun(stage: StageBuild, instruction: RunInstruction): Promise<void> {
  checkPrivileges(instruction, stage);
  const { args, script } = commandOf(instruction.command, stage);
  const { style, options } = stage.build;
  using sources = new DisposableStack();
  const input: RunInput = {
    style,
    args,
    script,
    workdir: stage.run.WorkingDir ?? '/',
    user: stage.run.User ?? '',
    ...(options.hostname !== undefined && { hostname: options.hostname }),
    mounts: await resolveMounts(stage, instruction.mounts, sources),
    ...settingsOf(stage, instruction),
  };
  const command = [...withArgs(stage, args), ...hashForHistory(input)];
  const text = `RUN ${recordedCommand(stage, args)} # buildkit`;
  await stage.commitFiles({ input, command, text, hasContainer: true }, executeRun);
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

/**
 * Divides the settings of the container into those that its cache key covers and the others. No key covers proxy arguments
 * that no ARG declares, limits of processor and memory, or the addresses of `--add-host`. The classic builder also leaves
 * out `--network` and the other options of the build.
 */
function settingsOf(
  stage: StageBuild,
  { network: written = 'default', insecure, mounts }: RunInstruction,
): Pick<RunInput, 'settings' | 'machine'> {
  const { options, style } = stage.build;
  const { project } = options;
  const { env, proxies } = variablesOf(stage, mounts);
  const network = written === 'default' ? options.network : written;
  const host = insecure ? { ...options.host, Privileged: true } : options.host;
  const kept = stage.image &&
    !options.forceRemove && {
      image: { id: stage.image.id, config: stage.run },
      keepsSuccess: !options.remove,
    };
  const machine = unkeyed({ env: proxies, network, host, ...kept, ...(project && { project }) });
  if (style === 'classic') return { settings: { env, ...(written !== 'default' && { network }) }, machine };
  const counting = Object.fromEntries(Object.entries(host).filter(([name]) => !/^(Cpu|Memory)/.test(name)));
  const hostNames = host.ExtraHosts && {
    ExtraHosts: host.ExtraHosts.map((item) => item.replace(/[:=].*/, '')),
  };
  return { settings: { env, network, host: { ...counting, ...hostNames } }, machine };
}

/**
 * Returns the variables of an instruction as `NAME=value`. The `proxies` come from `--build-arg`; in BuildKit they replace ENV
 * variables of the same name. SSH_AUTH_SOCK names the first ssh mount as written, even if the client offers no agent.
 */
function variablesOf(
  stage: StageBuild,
  mounts: RunInstruction['mounts'],
): { readonly env: string[]; readonly proxies: string[] } {
  const { args, style } = stage.build;
  const own = environmentOf(stage.run);
  const env = new Map([...own, ...stage.args.visible(own)]);
  const agent = mounts.find((mount) => mount.type === 'ssh');
  if (agent && !env.has('SSH_AUTH_SOCK')) env.set('SSH_AUTH_SOCK', agent.target);
  const proxies = [...args.proxies].filter(([name]) => style === 'buildkit' || !env.has(name));
  return { env: [...env].map(assignment), proxies: proxies.map(assignment) };
}

function assignment([name, value]: readonly [string, string]): string {
  return `${name}=${value}`;
}

/** Returns the command for BuildKit's history, preceded by the stage's ARG declarations: `|2 B=2 A=1 /bin/sh -c …`. */
function recordedCommand(stage: StageBuild, args: readonly string[]): string {
  const values = stage.environment();
  const declared = stage.args.declarations.map((name) => `${name}=${values.get(name) ?? ''}`);
  return [...(declared.length > 0 ? [`|${declared.length}`] : []), ...declared, ...args].join(' ');
}

/** Returns the command for the classic history, preceded by the build arguments: `|2 A=1 B=2 /bin/sh -c …`. */
function withArgs(stage: StageBuild, args: readonly string[]): string[] {
  const own = environmentOf(stage.run);
  if (stage.environment().size === own.size) return [...args];
  const declared = [...stage.args.visible(own)].map(assignment).sort();
  return [`|${declared.length}`, ...declared, ...args];
}

/**
 * The classic `--cache-from` recognizes an instruction by its history. If the command does not show the whole input, as with mounted
 * files, its hash follows.
 */
function hashForHistory(input: RunInput): string[] {
  const { style, mounts, script, settings } = input;
  const isShown = mounts.length === 0 && script === undefined && settings.network === undefined;
  return style === 'classic' && !isShown ? [`# input:${keyOf(input)}`] : [];
}

interface Command {
  readonly args: readonly string[];
  /** The file that `args` runs. */
  readonly script?: RunInput['script'];
}

/**
 * Returns the arguments to run. If the line consists of a single heredoc, that is the script to run; otherwise the
 * shell parses the heredocs itself.
 */
function commandOf(command: CommandLine, stage: StageBuild): Command {
  const [line = ''] = command.words;
  const [first] = command.heredocs;
  if (!command.shell || !first) return { args: commandArguments(command, stage.run) };
  const isScript = heredocOf(line) !== undefined;
  const text = isScript ? contentOf(first) : withHeredocs(line, command.heredocs);
  if (!isScript || !first.content.startsWith('#!')) return { args: [...shellOf(stage.run), text] };
  const path = `${SCRIPTS_FOLDER}${first.name}`;
  return { args: [...shellOf(stage.run), path], script: { path, text } };
}

/** Resolves the targets and sources of mounts. The files of stages and images stay mounted until `stack` is disposed. */
async function resolveMounts(
  stage: StageBuild,
  mounts: readonly RunMount[],
  stack: DisposableStack,
): Promise<ResolvedMount[]> {
  const resolved: ResolvedMount[] = [];
  for (const mount of mounts) {
    const target = mount.target === undefined ? {} : { target: targetOf(stage, mount.target) };
    resolved.push(await withFiles(stage, { ...mount, ...target }, stack));
  }
  return resolved.filter((mount, at) => !resolved.slice(at + 1).some((later) => hides(later, mount)));
}

/** A later folder hides an earlier one at its target. Secrets and agents may be absent, so they hide nothing here. */
function hides(later: ResolvedMount, earlier: ResolvedMount): boolean {
  return (
    later.target === earlier.target &&
    [later, earlier].every(({ type }) => type !== 'secret' && type !== 'ssh')
  );
}

function targetOf(stage: StageBuild, written: string): string {
  const target = workdirIn(stage.run.WorkingDir, written);
  if (target === '/') throw invalid('invalid mount target "/"');
  return target;
}

async function withFiles(stage: StageBuild, mount: RunMount, stack: DisposableStack): Promise<ResolvedMount> {
  if (mount.type === 'bind') {
    const { from, source, ...options } = mount;
    return { ...options, files: await filesOf(stage, from, source, stack) };
  }
  if (mount.type !== 'cache') return mount;
  const { from, source, attributes, ...options } = mount;
  const { cacheNamespace, project } = stage.build.options;
  const isWhole = workdirIn('/', source) === '/';
  // As in BuildKit, an owner or a mode asks for a new folder, unless `source` names one.
  const isSeeded = from !== undefined && !(isWhole && attributes !== undefined);
  const id = isWhole ? mount.id : `${mount.id}:${workdirIn('/', source)}`;
  const prefix = project === undefined ? '' : imagePrefixOf(project);
  return {
    ...options,
    id: prefix + (cacheNamespace === undefined ? id : `${cacheNamespace}/${id}`),
    ...(!isSeeded && attributes && { attributes }),
    files: isSeeded ? await filesOf(stage, from, source, stack) : undefined,
    emptied: unkeyed(stage.usesCache ? undefined : stage.build.results.emptiedCaches),
  };
}

async function filesOf(
  stage: StageBuild,
  from: string | undefined,
  source: string,
  stack: DisposableStack,
): Promise<MountedFiles> {
  const { modules, signal } = stage.build;
  const root =
    from === undefined ? await contextFolder(stage.build, [source]) : await rootOf(stage, from, stack);
  const path = source || '.';
  const wanted = {
    root,
    path,
    isContext: from === undefined,
    isLiteral: true,
    owners: true,
    ref: from ?? 'context',
  };
  const { found } = await modules.images.store.pool.run('hash', { sources: [wanted] }, { signal });
  return { hash: found.map(({ hash }) => hash).join(), root: unkeyed(root), path: unkeyed(path) };
}

async function rootOf(stage: StageBuild, from: string, stack: DisposableStack): Promise<string> {
  const { folders } = stage.build;
  const found = await filesFrom(stage, from);
  if ('folder' in found) return found.folder;
  return stack.adopt(folders.mount(await folders.lowersOf(found.image)), (root) => folders.unmount(root));
}
