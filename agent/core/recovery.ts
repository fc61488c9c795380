import { readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { codeOf } from '#proto/base/errors.ts';
import type { Container } from './containers/container.ts';
import { emitContainer } from './containers/container-events.ts';
import type { Creator } from './containers/creator.ts';
import type { ExitHandler } from './containers/exits.ts';
import { imagesOf } from './containers/record.ts';
import type { Remover } from './containers/remover.ts';
import { startsWithEngine } from './containers/restart.ts';
import type { Starter } from './containers/starter.ts';
import type { CoreModules } from './core-modules.ts';
import { engineGroup } from './defaults.ts';
import { Cgroup, groupsUnder } from './linux/cgroups/cgroup.ts';
import { entryNames, maybeReadText } from './linux/files/maybe-read.ts';
import { createNamespace, isNamespace, removeNamespace } from './linux/net/netns.ts';
import { forgetExecs } from './linux/processes/exec-process.ts';
import { readExit } from './linux/processes/exit-watch.ts';
import { isAlive, signalPid, signalProcess } from './linux/processes/process.ts';

const SIGKILL = 9;

interface Modules {
  readonly creator: Creator;
  readonly starter: Starter;
  readonly exits: ExitHandler;
  readonly remover: Remover;
  readonly onStarted: (container: Container) => void;
}

/** Empties the exec root if the machine has booted since the folder was last used. */
export function clearAfterBoot(execRoot: string, bootId: string): void {
  const file = join(execRoot, 'boot-id');
  const before = maybeReadText(file);
  if (before === bootId) return;
  for (const name of readdirSync(execRoot)) rmSync(join(execRoot, name), { recursive: true, force: true });
  writeFileSync(file, bootId);
}

/**
 * Restores the state after an earlier engine stopped at any point: adopts running containers, records the exits of
 * those that ended meanwhile, completes interrupted operations and deletes leftovers.
 */
export async function recover(core: CoreModules, modules: Modules): Promise<void> {
  // This must come first: a container does not end before all processes of its execs have ended.
  forgetExecs(join(core.opts.execRoot, 'x'));
  const containers = core.state.containers().map(({ spec, run }) => modules.creator.restore(spec, run));
  holdImages(containers, core);
  const running = containers.filter(({ hasProcess }) => hasProcess);
  for (const container of running) maybeBindNamespace(container, core);
  await core.net.recover(running.flatMap(({ run }) => (run.sandbox ? [run.sandbox] : [])));
  await ensureNetworks(core, running);
  // A container that fails to recover must not delay the others.
  const each = async (
    list: readonly Container[],
    act: (container: Container) => Promise<void>,
  ): Promise<void> => {
    for (const container of list)
      await act(container).catch((error: unknown) =>
        core.log.error('cannot recover container', { container: container.id, err: error }),
      );
  };
  await each(running, (container) => adopt(container, core, modules));
  // The restart of a container that `adopt` has found ended may be under way. Its new bundle is no leftover.
  const supervised = new Set(running.filter(({ isRunning }) => isRunning));
  const others = containers.filter((container) => !supervised.has(container));
  await each(others, (container) => cleanUp(container, core, modules));
  await removeLeftovers(core);
  core.volumeDrivers.resume();
  for (const { spec, hasProcess } of containers) if (!hasProcess) core.logForwarder.resume(spec);
}

/**
 * Protects the images of existing containers from removal. A missing image (its files may have been damaged) is only
 * logged, because it affects only the containers that use it.
 */
export function holdImages(
  containers: readonly Pick<Container, 'spec'>[],
  { images, log }: Pick<CoreModules, 'images' | 'log'>,
): void {
  for (const { spec } of containers)
    for (const image of imagesOf(spec))
      try {
        images.hold(image, spec.id);
      } catch (err) {
        log.error('the image of a container is missing: pull it again', { container: spec.id, image, err });
      }
}

async function ensureNetworks(core: CoreModules, running: readonly Container[]): Promise<void> {
  const ids = new Set(
    running.flatMap(({ run }) => (run.sandbox?.attachments ?? []).map(({ networkId }) => networkId)),
  );
  for (const record of core.networks.list()) {
    if (!ids.has(record.id)) continue;
    // If a network's device is missing, only the containers on that network are affected.
    await core.networks.ensure(record).catch((error: unknown) => {
      core.log.error('cannot create the bridge of a network', { network: record.name, err: error });
    });
  }
}

async function adopt(container: Container, core: CoreModules, modules: Modules): Promise<void> {
  const { runtime, volumeDrivers, clock } = core;
  const { init, conmon } = container.run;
  volumeDrivers.adopt(container.spec.mounts, container.id);
  const exit = readExit(runtime.exitFolder, container.id);
  const lives = init !== undefined && isAlive(init);
  if (exit || !lives || (conmon && !isAlive(conmon)) || isStranded(container, core)) {
    if (!exit && lives && init) signalProcess(init, SIGKILL);
    return modules.exits.handleExit(container, exit ?? { code: 137, atMs: clock.wallMs() });
  }
  // The daemon before may have ended during a suspension.
  if (container.run.status === 'running') modules.starter.cgroup(container.spec).thaw();
  if (runtime.startIfWaiting(container.id)) emitContainer(core.events, container, 'start');
  modules.onStarted(container);
}

/** Recreates the bind mount of a container's network namespace, which may have been deleted while no daemon ran. */
function maybeBindNamespace({ id, run: { init, sandbox } }: Container, { log }: CoreModules): void {
  if (sandbox === undefined || isNamespace(sandbox.netnsPath) || init === undefined || !isAlive(init)) return;
  try {
    removeNamespace(sandbox.netnsPath);
    createNamespace(sandbox.netnsPath, `/proc/${init.pid}/ns/net`);
  } catch (err) {
    log.warn('cannot restore the network namespace of a container', { container: id, err });
  }
}

/**
 * Returns true if a container has lost its bundle or network namespace file, for example to a daemon that used this exec
 * root with another data root. Such a container looks running, but is unreachable and its exit is never reported.
 */
function isStranded({ id, run: { sandbox } }: Container, core: CoreModules): boolean {
  if (hasBundle(core, id) && (sandbox === undefined || isNamespace(sandbox.netnsPath))) return false;
  core.log.warn('a container has lost its files in the exec root, ending it', { container: id });
  return true;
}

/** Cleans up a container without a process and completes interrupted operations: removal (`--rm`) or restart. */
async function cleanUp(container: Container, core: CoreModules, modules: Modules): Promise<void> {
  if (container.hasProcess) return;
  const { status } = container.run;
  if (hasBundle(core, container.id)) {
    const init = core.runtime.initOf(container.id);
    if (init) signalProcess(init, SIGKILL);
    await modules.starter.releaseResources(container);
  }
  if (status === 'exited' && container.spec.hostConfig.AutoRemove)
    return modules.remover.removeLocked(container, true);
  const { run, spec } = container;
  const wanted =
    status === 'restarting' ||
    startsWithEngine(spec.hostConfig.RestartPolicy, { ...run, everStarted: status === 'exited' });
  if (wanted && !core.containers.isShuttingDown && container.cancelRestart === undefined)
    startSoon(container, core, modules);
}

function startSoon(container: Container, core: CoreModules, modules: Modules): void {
  void container.lock
    .run(async () => {
      if (container.hasProcess) return;
      try {
        await modules.starter.start(container);
      } catch (error) {
        // After a boot of all nodes, the managers need some time until they can attach containers to networks.
        if (codeOf(error) !== 'UNAVAILABLE') throw error;
        return modules.exits.startLater(container);
      }
      modules.onStarted(container);
    })
    .catch((error: unknown) => {
      core.log.warn('cannot restart container after a daemon restart', {
        container: container.id,
        err: error,
      });
    });
}

function hasBundle(core: CoreModules, id: string): boolean {
  return entryNames(join(core.opts.execRoot, 'c')).includes(id);
}

/**
 * Removes bundles, folders and control groups without a stored container. They belong to interrupted creations or
 * build instructions.
 */
async function removeLeftovers(core: CoreModules): Promise<void> {
  const { opts, runtime, containers, rootfs, cgroups } = core;
  const isStray = (id: string): boolean => containers.get(id) === undefined;
  const groups = groupsUnder(cgroups, engineGroup(opts));
  const bundles = entryNames(join(opts.execRoot, 'c'));
  for (const id of new Set([...groups, ...bundles])) if (isStray(id)) await removeLeftover(id, core);
  for (const id of entryNames(runtime.exitFolder))
    if (isStray(id)) rmSync(join(runtime.exitFolder, id), { force: true });
  for (const id of entryNames(join(opts.dataRoot, 'containers')))
    if (isStray(id)) rmSync(rootfs.folder(id), { recursive: true, force: true });
  rmSync(join(opts.execRoot, 'v'), { recursive: true, force: true });
  rmSync(join(opts.dataRoot, 'tmp'), { recursive: true, force: true });
}

async function removeLeftover(
  id: string,
  { opts, cgroups, clock, runtime, log }: CoreModules,
): Promise<void> {
  const group = new Cgroup({ layout: cgroups, path: `${engineGroup(opts)}/${id}` }, { clock });
  for (const pid of group.processes()) signalPid(pid, SIGKILL);
  try {
    await group.remove();
  } catch (error) {
    log.error('cannot remove a leftover cgroup', { group: id, err: error });
  }
  runtime.forget(id);
}
