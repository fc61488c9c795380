/* Prepares a Linux machine for jobs that run containers. */
import { mkdirSync, readFileSync } from 'node:fs';
import {
  fixHybridCgroups,
  holdHybridCgroups,
  mountController,
  readCgroupLayout,
} from '#agent/core/linux/cgroups/cgroup-layout.ts';
import { removeIfEmpty } from '#deploy/node/config/own-files.ts';

export function prepareMachine(stack: DisposableStack, dataRoot: string): void {
  // A hierarchy that one job mounts would be invisible to the others, and missing from their version 2 hierarchy.
  stack.use(holdHybridCgroups());
  for (const controller of unmountedControllers()) mountController(controller);
  // The kernel may have released a hierarchy between the two steps, and its controller is then in version 2 again.
  fixHybridCgroups();
  if (mkdirSync(dataRoot, { recursive: true }) !== undefined) stack.defer(() => removeIfEmpty(dataRoot));
}

/**
 * The kernel keeps a version 1 hierarchy that was unmounted just after its last group was removed. Its controller returns
 * to version 2 at the next unmount, which the Debian machine of a test would cause in the middle of the run.
 */
function unmountedControllers(): string[] {
  const { unified, rootOf } = readCgroupLayout();
  if (unified === undefined) return [];
  const attached = readFileSync('/proc/self/cgroup', 'utf8').match(/(?<=^\d+:)\w+(?=:)/gm) ?? [];
  return attached.filter((controller) => !rootOf.has(controller));
}
