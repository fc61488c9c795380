import { writeFileSync } from 'node:fs';
import { lazyBuildkit } from '#agent/buildkit/upgrade.ts';
import { hostGatewaysOf } from '#agent/core/containers/bundle.ts';
import { systemClock } from '#proto/base/clock.ts';
import type { Log } from '#proto/base/log.ts';
import { systemRandom } from '#proto/base/random.ts';
import { mayTake } from '#proto/http/access.ts';
import type { Api } from '#proto/http/dispatch.ts';
import { serveApi } from '#proto/http/server.ts';
import { SHOAL_VERSION } from '#proto/types/version.ts';
import { builderModules, nodeRoutes } from './api.ts';
import { openAudit } from './audit/open.ts';
import { ownCallerOf } from './audit/own-callers.ts';
import { grantedEntitlements } from './config/build-cache-rules.ts';
import type { DaemonOpts, ReadOpts } from './config/flags.ts';
import { hostWarnings, listensOf } from './config/hosts.ts';
import { applyReload, reloadAttributes } from './config/reload.ts';
import { withRemappedRoots } from './config/userns-remap.ts';
import { type DiskCleanup, startDiskCleanup } from './data-root/cleanup.ts';
import { explainedStartFailure, withRoomForRemovals } from './data-root/full-disk.ts';
import { Reserve } from './data-root/reserve.ts';
import { lockDataRoot, lockExecRoot } from './data-root-lock.ts';
import { type DaemonLog, openLog } from './log.ts';
import { type Machine, openContainerCore } from './machine.ts';
import { keepMemorySmall } from './memory.ts';
import type { MetricsRegistry } from './metrics.ts';
import { serveMetrics } from './metrics-port.ts';
import { requirePrograms } from './program-versions.ts';
import { answerWatchdog, notifyServiceManager } from './service-manager.ts';
import { STOP_CONTAINERS_SIGNAL, stopForShutdown, writePidFile } from './shutdown.ts';
import { hostPortOf } from './swarm/addresses.ts';
import { AttachableSwitch } from './swarm/attachable-switch.ts';
import { LazySwarm } from './swarm/lazy-swarm.ts';
import { PeersSwitch } from './swarm/peers-switch.ts';
import { watchUncaught } from './uncaught.ts';

/** Runs a node until it is told to stop. `readAgain` reads the configuration again on SIGHUP. */
export async function runDaemon(
  { opts, ignored }: Omit<ReadOpts, 'commands'>,
  readAgain: () => Pick<ReadOpts, 'opts'>,
): Promise<void> {
  const log = openLog(opts.logLevel);
  nameProcess();
  using _uncaught = watchUncaught(log);
  const ended = Promise.withResolvers<'daemon' | 'machine'>();
  for (const signal of ['SIGTERM', 'SIGINT'] as const) process.on(signal, () => ended.resolve('daemon'));
  const started = Promise.withResolvers<RunningNode>();
  process.on(STOP_CONTAINERS_SIGNAL, () => {
    started.promise.then((node) => node.stopContainers()).then(() => ended.resolve('machine'), ended.reject);
  });
  process.on('SIGHUP', () => void started.promise.then((node) => reload(node, readAgain, log)));
  for (const { setting, because } of ignored) log.warn('this setting has no effect', { setting, because });
  for (const warning of hostWarnings(opts)) log.warn(warning);
  await using node = await startNode(opts, log, (error) => ended.reject(error)).catch((error: unknown) =>
    Promise.reject(explainedStartFailure(error, opts.dataRoot)),
  );
  started.resolve(node);
  log.info('ready', { version: SHOAL_VERSION, hosts: opts.hosts });
  notifyServiceManager('READY=1', log);
  using _watchdog = answerWatchdog(systemClock, (state) => notifyServiceManager(state, log));
  if ((await ended.promise) === 'daemon') await node.announceStop();
  const containers = node.countRunning();
  log.info(containers === 0 ? 'stopping' : 'stopping: containers keep running', { containers });
  notifyServiceManager(`STOPPING=1\nSTATUS=Containers that keep running: ${containers}`, log);
}

/** Node calls its process node-MainThread. `process.title` would also hide the arguments from `ps`. */
function nameProcess(): void {
  try {
    writeFileSync('/proc/self/comm', 'shoald');
  } catch {
    // /proc is read-only in some containers.
  }
}

/** Reloads the configuration. If the new one is invalid, the current one stays in effect. */
function reload(node: RunningNode, readAgain: () => Pick<ReadOpts, 'opts'>, log: Log): void {
  try {
    node.reload(readAgain().opts);
    log.info('configuration reloaded');
  } catch (error) {
    log.error('cannot reload the configuration: the daemon keeps the one it has', { err: error });
  }
}

interface RunningNode extends AsyncDisposable {
  reload(next: DaemonOpts): void;
  /** Returns the number of containers with processes. */
  countRunning(): number;
  /** Stops all containers, because the machine shuts down. */
  stopContainers(): Promise<void>;
  /** Lets the tasks keep their data and their network while no daemon runs. */
  announceStop(): Promise<void>;
}

/** Starts all modules in order. Disposing of the result stops them in reverse order and leaves containers running. */
async function startNode(
  given: DaemonOpts,
  log: DaemonLog,
  onFailure: (error: Error) => void,
): Promise<RunningNode> {
  await using stack = new AsyncDisposableStack();
  await requirePrograms();
  stack.use(lockDataRoot(given.dataRoot));
  // Free space first: the exec root and the pid file may be on the same full disk as the data root.
  new Reserve(given.dataRoot).freeDiskSpace('start');
  stack.use(lockExecRoot(given.execRoot));
  stack.use(writePidFile(given.pidFile));
  const opts = { ...withRemappedRoots(given, log) };
  const metrics = metricsWhenAsked();
  const shared = { clock: systemClock, random: systemRandom, log, permits: mayTake };
  const peers = new PeersSwitch();
  let swarm: LazySwarm | undefined;
  const attachable = new AttachableSwitch(() => (swarm?.info().header ?? 'inactive') !== 'inactive');
  const dataPathAddr = (): string | undefined => swarm?.node?.dataPathAddr;
  const machine = stack.use(await openContainerCore(opts, { ...shared, peers, attachable, dataPathAddr }));
  // If the start fails, unblock containers that wait for a cluster network: disposing of the engine waits for them.
  stack.defer(() => attachable.resumed());
  const audit = openAudit(opts.dataRoot, { ...shared, ...machine, cluster: () => swarm?.objects() }, stack);
  const wholeApi = Promise.withResolvers<Api>();
  const modules = { ...shared, machine, metrics, onFailure, peers, attachable, audit };
  swarm = stack.use(new LazySwarm(opts, { ...modules, wholeApi: wholeApi.promise }));
  await swarm.resume();
  attachable.resumed();
  const builder = builderModules(machine, opts.builder, shared);
  const cache = stack.use(builder.cache);
  const cleanup = stack.use(startDiskCleanup(opts, { ...machine, ...shared, cache }));
  const buildkit = lazyBuildkit({
    ...builder,
    log,
    nodeId: machine.engine.id,
    entitlements: grantedEntitlements(opts.builder),
    hostGateway: () => hostGatewaysOf(machine.engine.modules)[0],
  });
  const scrape = scraperOf(metrics, machine, cleanup);
  const own = nodeRoutes({ machine, swarm, builder, buildkit, log, scrape });
  const routes = withRoomForRemovals(own, machine.reserve);
  const api = { routes, lazyRoutes: () => swarm.routes(), permits: shared.permits, audit };
  stack.use(await serveApi({ ...api, listen: listensOf(opts), caller: ownCallerOf }, { log }));
  wholeApi.resolve(api);
  if (opts.metricsAddr !== undefined)
    stack.use(await serveMetrics(hostPortOf(opts.metricsAddr), { scrape, permits: shared.permits, log }));
  stack.use(keepMemorySmall(log));
  return runningNode(opts, { machine, swarm, log }, stack.move());
}

function runningNode(
  opts: DaemonOpts,
  { machine, swarm, log }: { readonly machine: Machine; readonly swarm: LazySwarm; readonly log: DaemonLog },
  running: AsyncDisposableStack,
): RunningNode {
  return {
    reload: (next) => {
      applyReload(opts, next);
      log.setLevel(opts.logLevel);
      machine.engine.modules.events.emit('daemon', 'reload', machine.engine.id, reloadAttributes(opts));
    },
    stopContainers: () => stopForShutdown(machine, swarm.node),
    announceStop: async () => await swarm.node?.announceAbsence('DaemonStopped'),
    countRunning: () =>
      machine.engine.containers.all().filter(({ run }) => ['running', 'paused'].includes(run.status)).length,
    [Symbol.asyncDispose]: () => running.disposeAsync(),
  };
}

/** Returns a function that loads the metrics on its first call, to save memory. Nothing is counted before that. */
function metricsWhenAsked(): () => Promise<MetricsRegistry> {
  let opened: Promise<MetricsRegistry> | undefined;
  return () => {
    opened ??= import('./metrics.ts').then(({ openMetrics }) => openMetrics());
    return opened;
  };
}

/** Returns a function that returns all metrics of the node in Prometheus' text format. */
function scraperOf(
  metrics: () => Promise<MetricsRegistry>,
  { conditions }: Machine,
  cleanup: DiskCleanup,
): () => Promise<string> {
  let observed: Promise<MetricsRegistry> | undefined;
  const observe = async (): Promise<MetricsRegistry> => {
    const [registry, { observeCleanup, observeConditions }] = await Promise.all([
      metrics(),
      import('./metrics.ts'),
    ]);
    observeConditions(registry, conditions);
    observeCleanup(registry, cleanup);
    return registry;
  };
  return async () => {
    observed ??= observe();
    return await (await observed).scrape();
  };
}
