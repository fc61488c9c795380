import { humanSize } from '#proto/base/bytes.ts';
import { refused } from '#proto/base/errors.ts';
import type { NodeId } from '#proto/types/ids.ts';
import type { MachineLoad, TaskLoad } from '#proto/types/load.ts';
import type { Service, Task } from '#proto/types/objects.ts';
import type { BackupOfVolume } from '#proto/types/volumes/moments.ts';
import { dataFolderOf } from '#proto/types/volumes/rules.ts';
import { chooseNode } from '#scheduler/choose-node.ts';
import type { CountedNodes } from '#scheduler/node-loads.ts';
import { nodeNameOf } from '../../orchestrator/slots.ts';
import { companyOf } from '../../orchestrator/volumes/operations/restores.ts';
import { copyOfService, copyOfVolume } from './names.ts';
import type { Test } from './services.ts';
import { servicesToStart, slotsOf, volumesOfSlot } from './services.ts';

/* Finds nodes with disk and memory for the copies. A copy is expected to use as much as its original. */

export interface Loads {
  of(task: Pick<Task, 'id' | 'nodeId'>): TaskLoad | undefined;
  machineOf(nodeId: NodeId): MachineLoad | undefined;
}

/** `view` has the services of the temporary stack. */
interface Search extends Test {
  readonly loads: Loads;
  readonly usage: CountedNodes;
}

type Backups = readonly BackupOfVolume[];

/** This share of a node's disk and memory stays free for its other tasks, up to the amounts below. */
const SPARE_SHARE = 0.1;
const SPARE_BYTES_MAX = { disk: 10e9, memory: 1e9 };
const NODES_NAMED_MAX = 3;

/** Returns the backups that each node restores. Throws FAILED_PRECONDITION with what the nodes lack. */
export function placeBackups(search: Search, backups: Backups): Map<NodeId, Backups> {
  const placed = new Map<NodeId, Backups>();
  for (const group of Map.groupBy(backups, ({ volume }) => companyOf(search.view, volume.name)).values()) {
    const options = candidatesOf(search, group).map((nodeId) => {
      const all = [...(placed.get(nodeId) ?? []), ...group];
      return { nodeId, all, lack: whyNoRoom(search, nodeId, all) };
    });
    const chosen = options.find(({ lack }) => lack === undefined);
    const lacks = options.slice(0, NODES_NAMED_MAX).map(({ lack }) => lack);
    if (chosen === undefined) throw refused(`no room for a copy of ${namesOf(group)}: ${lacks.join('; ')}`);
    placed.set(chosen.nodeId, chosen.all);
  }
  return placed;
}

function namesOf(backups: Backups): string {
  return backups.map(({ volume }) => volume.name).join(', ');
}

/** Returns the nodes that may run the copies of a group's tasks. That of the original comes last, to spare its disk. */
function candidatesOf(search: Search, group: Backups): NodeId[] {
  const { view, usage } = search;
  const home = view.volumes.get(group[0]?.volume.name ?? '')?.data?.nodeId;
  const copies = usersOf(search, group).flatMap(
    ({ spec }) => view.services.byName(copyOfService(search, spec.name)) ?? [],
  );
  const tasks = copies.map(({ id, specVersion }) => ({ serviceId: id, specVersion }));
  const isCandidate = (id: NodeId): boolean => id === home || !copies.some(needsItsNode);
  const best = chooseNode(view, usage, tasks, isCandidate);
  if ('reason' in best) throw refused(`no node can run a copy of ${namesOf(group)}: ${best.reason}`);
  return [...new Set([best.nodeId, ...Array.from(view.nodes.all(), ({ id }) => id)])]
    .filter((id) => isCandidate(id) && 'nodeId' in chooseNode(view, usage, tasks, (each) => each === id))
    .sort((a, b) => Number(a === home) - Number(b === home));
}

function needsItsNode({ spec }: Service): boolean {
  const { hostname = '', mounts = [] } = spec.task.container;
  return hostname.includes('.Node.') || mounts.some(({ type }) => type === 'bind');
}

/** Returns a service once for each of its slots that mounts one of these volumes. */
function usersOf(test: Test, backups: Backups): Service[] {
  return slotsWith(test, (names) => backups.some(({ volume }) => names.includes(volume.name)));
}

function slotsWith(test: Test, accepts: (volumes: readonly string[]) => boolean): Service[] {
  return servicesToStart(test).flatMap((service) =>
    slotsOf(service).flatMap((slot) => (accepts(volumesOfSlot(service, slot)) ? service : [])),
  );
}

function whyNoRoom(search: Search, nodeId: NodeId, backups: Backups): string | undefined {
  const { view, loads, run } = search;
  const node = `node ${nodeNameOf(view.nodes, nodeId)}`;
  const machine = loads.machineOf(nodeId);
  if (machine === undefined) return `${node} has not reported its free disk and memory`;
  // Tasks without a restored volume may come to any node.
  const free = slotsWith(search, (names) => !names.some((name) => run.volumes.includes(name)));
  const needs = {
    disk: backups.reduce((sum, backup) => sum + diskBytesOf(search, backup), 0),
    memory: [...usersOf(search, backups), ...free].reduce(
      (sum, each) => sum + memoryBytesOf(search, each),
      0,
    ),
  };
  for (const kind of ['disk', 'memory'] as const) {
    const { freeBytes, spareBytes } = roomOf(machine, kind);
    if (needs[kind] + spareBytes > freeBytes)
      return `${node} has ${humanSize(freeBytes)} of free ${kind}, the test needs ${humanSize(needs[kind])}, and ${humanSize(spareBytes)} must stay free`;
  }
  return undefined;
}

function roomOf(machine: MachineLoad, kind: 'disk' | 'memory'): { freeBytes: number; spareBytes: number } {
  const totalBytes = machine[`${kind}TotalBytes`];
  const spareBytes = Math.min(SPARE_SHARE * totalBytes, SPARE_BYTES_MAX[kind]);
  return { freeBytes: totalBytes - machine[`${kind}Bytes`], spareBytes };
}

/** A dump grows to the size of its database. */
function diskBytesOf({ view }: Test, { volume, sizeBytes }: BackupOfVolume): number {
  const row = view.volumes.get(volume.name);
  return Math.max(sizeBytes ?? row?.lastBackup?.sizeBytes ?? 0, (row && dataFolderOf(row)?.sizeBytes) ?? 0);
}

function memoryBytesOf({ view, loads }: Search, { id, spec }: Service): number {
  const reserved = spec.task.resources?.reservations?.memoryBytes ?? 0;
  return view.tasks
    .byService(id)
    .reduce((most, task) => Math.max(most, loads.of(task)?.memoryBytes ?? 0), reserved);
}

/** Returns why a test must end before it fills a disk. The sizes with which it began may be half an hour old. */
export function whyDiskRunsOut(test: Test, loads: Loads): string | undefined {
  for (const name of test.run.volumes) {
    const row = test.view.volumes.get(copyOfVolume(test, name));
    const nodeId = (row?.data ?? row?.operation)?.nodeId;
    const machine = nodeId && loads.machineOf(nodeId);
    const room = machine && roomOf(machine, 'disk');
    if (nodeId && room && room.freeBytes < room.spareBytes / 2)
      return `node ${nodeNameOf(test.view.nodes, nodeId)} has only ${humanSize(room.freeBytes)} of free disk left`;
  }
  return undefined;
}
