import type { TaskContext, TaskController } from '#agent/exec/executor.ts';
import { namedMountsOf } from '#proto/types/volumes/rules.ts';
import type { SimNode } from '../cluster/node.ts';
import type { Ledger, Writer } from './ledger.ts';

const NEVER = new AbortController().signal;

/** Starts a mock container. Until it ends, it writes to the volumes that it mounts, also if the daemon is gone. */
export async function startWithVolumes(
  { task, revision }: TaskContext,
  controller: TaskController,
  { node, ledger, signal }: { node: SimNode; ledger: Ledger; signal: AbortSignal },
): Promise<string | undefined> {
  const { disk, executor } = node;
  if (controller.phase() === 'unstarted') node.kernel.fence(task.id, node.leases?.leaseOf(task.id));
  const result = await controller.start(signal);
  const isRunning = (): boolean => executor.running().includes(task.id);
  for (const { source: volume } of namedMountsOf(revision, task.slot)) {
    const others = (): ReturnType<typeof disk.containers> =>
      disk.containers(volume).filter(({ id }) => id !== task.id);
    const isKnown = others().length < disk.containers(volume).length;
    if (isKnown || !isRunning()) continue;
    const files = disk.use(volume);
    const container = { id: task.id, name: task.id, taskId: task.id, isRunning: true, writes: true };
    disk.setContainers(volume, [...others(), container]);
    const stamp = (await disk.read(volume)).folder?.stamp;
    const writer: Writer = {
      ...{ volume, stamp, files, isRunning, hasDisk: () => !node.hasDeadDisk },
      ...{ isFrozen: () => node.kernel.isFrozen(task.id), isSilent: () => node.kernel.isSilent(task.id) },
      ...{ taskId: task.id, service: revision.serviceName, node: node.name },
    };
    if (node.databases) node.databases.start(task, stamp?.generation ?? 0);
    else ledger.started(writer);
    void controller.wait(NEVER).then(() => {
      if (!node.databases) ledger.ended(writer);
      disk.setContainers(volume, others());
    });
  }
  return result;
}
