import type { Executor, TaskContext, TaskController } from '#agent/exec/executor.ts';
import { DataPlaneUpdater } from '#agent/session/applied-version.ts';
import { NOTHING_ASSIGNED } from '#agent/session/assigned.ts';
import { type ManagerCallsModules, managerCalls } from '#agent/session/manager-calls.ts';
import { Managers } from '#agent/session/managers.ts';
import { Session } from '#agent/session/session.ts';
import { Leases } from '#agent/volumes/leases.ts';
import { NodeVolumes } from '#agent/volumes/node-volumes.ts';
import { VolumeGate } from '#agent/worker/volume-gate.ts';
import { type TaskRecords, Worker } from '#agent/worker/worker.ts';
import { absenceAnnouncer } from '#deploy/node/swarm/volumes/departure.ts';
import { Conditions } from '#proto/base/conditions.ts';
import type { Random } from '#proto/base/random.ts';
import { reportedVolume } from '#proto/convert/volume.ts';
import type { RpcDialer } from '#proto/rpc/types.ts';
import type { NodeAssignments } from '#proto/types/assignments.ts';
import { withConditions } from '#proto/types/conditions.ts';
import { isBarring } from '#scheduler/conditions.ts';
import { descriptionOf } from '#test/support/store-changes.ts';
import { reportLoads, type SimMemory } from '../memory/sim-memory.ts';
import { type Owner, type SkewedClock, whileAlive } from '../time.ts';
import { startWithVolumes } from '../volumes/containers.ts';
import { askerOf, instructKeeper, type KeeperModules } from '../volumes/lease-keeper.ts';
import { diskFor } from '../volumes/process-disk.ts';
import { type RunnerModules, simulatedRunners } from '../volumes/runners.ts';
import type { SimNode } from './node.ts';

export interface AgentModules extends Pick<RunnerModules, 'ledger'>, KeeperModules {
  readonly owner: Owner;
  readonly clock: SkewedClock;
  readonly random: Random;
  readonly dialer: RpcDialer;
  readonly memory?: SimMemory | undefined;
}

function recordsOf({ records }: SimNode, { owner }: AgentModules): TaskRecords {
  return {
    all: () => [...records.values()],
    put: (record) => void (owner.gone || records.set(record.task.id, record)),
    delete: (taskId) => void (owner.gone || records.delete(taskId)),
    committed: async () => undefined,
  };
}

/** Starts the agent of a node's daemon, connected as in deploy/node/swarm/agent.ts. It ends with its owner. */
export function startAgent(node: SimNode, modules: AgentModules): void {
  const { owner, clock, random, log, dialer, memory } = modules;
  const executor = executorFor(node, modules);
  const write = async (known: SimNode['managers']): Promise<void> => {
    if (!owner.gone) node.managers = known;
  };
  const managers = new Managers(node.managers, { random, write });
  const manager: ManagerCallsModules['manager'] = (avoid) => {
    const current = session?.status().manager;
    return current !== undefined && current !== avoid ? current : managers.pick(avoid);
  };
  const conditions = new Conditions({ log });
  const { volumes, gate, leases } = startVolumes(node, modules, manager);
  const worker = new Worker({
    ...{ clock, log, executor, gate },
    hostname: node.name,
    records: recordsOf(node, modules),
    refusal: () => conditions.list().find(isBarring)?.message,
    report: (taskId, status) => session?.report(taskId, status),
  });
  let session: Session | undefined;
  worker.resume();
  const dataPlane = new DataPlaneUpdater(executor, clock, log);
  const description = {
    ...descriptionOf(node.name),
    ...(memory && { resources: { nanoCpus: 2e9, memoryBytes: memory.sizeOf(node.name) } }),
    peerAddr: `${node.name}:7946`,
    dataPathAddr: node.address,
    addresses: [node.address],
  };
  session = new Session(description, {
    clock,
    random,
    log,
    dialer,
    managers,
    consumer: {
      onAssigned(assigned: NodeAssignments) {
        if (!owner.gone) node.assigned = assigned;
        dataPlane.update(assigned, (version) => session?.setAppliedVersion(version));
        leases.assign(assigned);
        volumes.assign(assigned);
        worker.assign(assigned);
      },
    },
    statuses: () => worker.statuses(),
    storedVersion: () => Math.max(worker.version, leases.version),
    onCluster: () => undefined,
    onCertificateFailure: () => undefined,
    localAddr: () => node.controlAddr,
  });
  conditions.onChange(() => session.describe(withConditions(description, conditions.list())));
  offerAbsences(node, { ...modules, manager, conditions, leases });
  if (memory !== undefined) reportLoads(node, { memory, session, clock });
}

function offerAbsences(
  node: SimNode,
  modules: AgentModules & ManagerCallsModules & { readonly conditions: Conditions; readonly leases: Leases },
): void {
  const assigned = (): NodeAssignments => node.assigned ?? NOTHING_ASSIGNED;
  const managedSettings = () =>
    [...(node.raft?.life?.store?.view().volumes.all() ?? [])].map(({ labels = {} }) => labels);
  node.conditions = modules.conditions;
  node.announce = absenceAnnouncer({ ...modules, assigned, managedSettings });
}

/** As in deploy/node/swarm/volumes/open.ts. */
function startVolumes(
  node: SimNode,
  modules: AgentModules,
  manager: ManagerCallsModules['manager'],
): { volumes: NodeVolumes; gate: VolumeGate; leases: Leases } {
  const [disk, leases] = [diskFor(node, modules), startLeases(node, modules, manager)];
  const callManager = managerCalls('Volumes', { ...modules, manager });
  const onChange = (): void => volumes.announce();
  const databases = node.databases?.open({ ...modules, disk, onChange, waitOut: leases.waitOut });
  const runners = simulatedRunners(node, { ...modules, disk, leases, volumes: () => volumes });
  const volumes: NodeVolumes = new NodeVolumes({
    ...modules,
    ...databases,
    disk,
    runners: { ...runners, ...databases?.runners },
    send: async (reported, signal) => {
      const report = { volumes: reported.map((each) => reportedVolume.toWire(each)) };
      await callManager(signal, (client, opts) => client.report(report, opts));
    },
    fetchImage: async () => undefined,
    stopTasks: (volume, signal) => gate.stopTasks(volume, signal),
  });
  const gate = new VolumeGate({ volumes, ...databases });
  node.volumes = volumes;
  return { volumes, gate, leases };
}

/** As in deploy/node/swarm/volumes/leases.ts. */
function startLeases(node: SimNode, modules: AgentModules, manager: ManagerCallsModules['manager']): Leases {
  const { owner } = modules;
  const callManager = managerCalls('VolumeLeases', { ...modules, manager });
  node.leases = new Leases({
    ...modules,
    storage: {
      read: () => node.kernel.leaseTerms,
      write(terms) {
        node.requireDisk();
        if (!owner.gone) node.kernel.leaseTerms = terms;
      },
    },
    ask: askerOf(node, { ...modules, callManager }),
    instructKeeper: async (orders) => void (owner.gone || instructKeeper(node, orders, modules)),
    fence: async (id, leftMs) => void (owner.gone || node.kernel.fence(id, leftMs)),
  });
  return node.leases;
}

/** The machine's executor as one process sees it: calls never return after the end of the process. */
function executorFor(node: SimNode, modules: AgentModules): Executor {
  const [{ executor }, { owner }] = [node, modules];
  return {
    describe: async () => ({ ...(await executor.describe()), bootId: `boot-${node.boots}` }),
    provideSecretsAndConfigs: () => executor.provideSecretsAndConfigs(),
    measure: () => executor.measure(),
    sweep: (keep) => whileAlive(owner, executor.sweep(keep)),
    controller: (context) => controllerFor(node, context, modules),
    applyNetwork: async (state) => {
      node.dataPlane = state;
    },
  };
}

function controllerFor(node: SimNode, context: TaskContext, { owner, ledger }: AgentModules): TaskController {
  const task = node.executor.controller(context);
  return {
    prepare: (signal) => whileAlive(owner, task.prepare(signal)),
    start: (signal) => whileAlive(owner, startWithVolumes(context, task, { node, ledger, signal })),
    wait: (signal) => whileAlive(owner, task.wait(signal)),
    drain: (signal) => whileAlive(owner, task.drain(signal)),
    shutdown: (signal) => whileAlive(owner, task.shutdown(signal)),
    remove: (signal) => whileAlive(owner, task.remove(signal)),
    phase: () => task.phase(),
    info: () => task.info(),
  };
}
