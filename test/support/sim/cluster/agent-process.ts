import type { Executor, TaskController } from '#agent/exec/executor.ts';
import { DataPlaneUpdater } from '#agent/session/applied-version.ts';
import { Managers } from '#agent/session/managers.ts';
import { Session } from '#agent/session/session.ts';
import { Worker } from '#agent/worker/worker.ts';
import type { Log } from '#proto/base/log.ts';
import type { Random } from '#proto/base/random.ts';
import type { RpcDialer } from '#proto/rpc/types.ts';
import type { NodeAssignments } from '#proto/types/assignments.ts';
import { descriptionOf } from '#test/support/store-changes.ts';
import { type Owner, type SkewedClock, whileAlive } from '../time.ts';
import type { SimNode } from './node.ts';

export interface AgentModules {
  readonly owner: Owner;
  readonly clock: SkewedClock;
  readonly random: Random;
  readonly log: Log;
  readonly dialer: RpcDialer;
}

/** Starts the agent of a node's daemon, connected as in deploy/node/swarm/agent.ts. It ends with its owner. */
export function startAgent(node: SimNode, modules: AgentModules): void {
  const { owner, clock, random, log, dialer } = modules;
  const executor = executorFor(node, owner);
  const { records } = node;
  const worker = new Worker({
    clock,
    log,
    executor,
    hostname: node.name,
    records: {
      all: () => [...records.values()],
      put: (record) => void (owner.gone || records.set(record.task.id, record)),
      delete: (taskId) => void (owner.gone || records.delete(taskId)),
    },
    report: (taskId, status) => session?.report(taskId, status),
  });
  let session: Session | undefined;
  worker.resume();
  const dataPlane = new DataPlaneUpdater(executor, clock, log);
  const write = async (managers: SimNode['managers']): Promise<void> => {
    if (!owner.gone) node.managers = managers;
  };
  const description = { ...descriptionOf(node.name), dataPathAddr: node.address, addresses: [node.address] };
  session = new Session(description, {
    clock,
    random,
    log,
    dialer,
    managers: new Managers(node.managers, { random, write }),
    consumer: {
      onAssigned(assigned: NodeAssignments) {
        if (!owner.gone) node.assigned = assigned;
        dataPlane.update(assigned, (version) => session?.setAppliedVersion(version));
        worker.assign(assigned);
      },
    },
    statuses: () => worker.statuses(),
    onCluster: () => undefined,
    onCertificateFailure: () => undefined,
    localAddr: () => node.controlAddr,
  });
}

/** The machine's executor as one process sees it: calls never return after the end of the process. */
function executorFor(node: SimNode, owner: Owner): Executor {
  const { executor } = node;
  return {
    describe: () => executor.describe(),
    provideSecretsAndConfigs: () => executor.provideSecretsAndConfigs(),
    measure: () => executor.measure(),
    sweep: (keep) => whileAlive(owner, executor.sweep(keep)),
    controller: (context) => controllerFor(executor.controller(context), owner),
    applyNetwork: async (state) => {
      node.dataPlane = state;
    },
  };
}

function controllerFor(task: TaskController, owner: Owner): TaskController {
  return {
    prepare: (signal) => whileAlive(owner, task.prepare(signal)),
    start: (signal) => whileAlive(owner, task.start(signal)),
    wait: (signal) => whileAlive(owner, task.wait(signal)),
    drain: (signal) => whileAlive(owner, task.drain(signal)),
    shutdown: (signal) => whileAlive(owner, task.shutdown(signal)),
    remove: (signal) => whileAlive(owner, task.remove(signal)),
    phase: () => task.phase(),
    info: () => task.info(),
  };
}
