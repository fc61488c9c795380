import type { Duplex } from 'node:stream';
import { ShoalError } from '#proto/base/errors.ts';
import { caller as callerConverter } from '#proto/convert/access/caller.ts';
import type { Ownership } from '#proto/http/ownership.ts';
import { openRelay } from '#proto/rpc/relay.ts';
import type { Caller } from '#proto/types/access/caller.ts';
import { type ManagerCallsModules, managerCalls } from '../session/manager-calls.ts';

/** The caller that a task is. */
export interface WatchedCaller {
  readonly caller: Caller;
  /** Resolves when the caller's rights have changed, or the manager no longer watches them. */
  readonly ended: Promise<void>;
}

/** What the sockets of a node's tasks ask the managers. A node names only the task: the managers decide its rights. */
export interface SocketManagers extends Ownership {
  watch(taskId: string, signal: AbortSignal): Promise<WatchedCaller>;
  /** Returns a connection to a manager's API, on which the task is the caller. */
  connect(taskId: string): Promise<Duplex>;
}

export function socketManagers(modules: ManagerCallsModules): SocketManagers {
  const access = managerCalls('TaskAccess', modules);
  const relay = managerCalls('ApiRelay', modules);
  const never = new AbortController().signal;
  return {
    watch: (taskId, signal) =>
      access(signal, async (client) => {
        const callers = client.watch({ taskId }, { signal })[Symbol.asyncIterator]();
        const first = await callers.next();
        if (first.done)
          throw new ShoalError('UNAVAILABLE', `no manager has told the rights of task ${taskId}`);
        const nothing = (): void => undefined;
        return {
          caller: callerConverter.fromWire(first.value),
          ended: callers.next().then(nothing, nothing),
        };
      }),
    connect: (taskId) => relay(never, (client) => Promise.resolve(openRelay(client, { taskId }))),
    projectsOf: ({ credential: taskId }, kind, names) =>
      access(never, async (client, { timeoutMs }) => {
        const { projects } = await client.findProjects({ taskId, kind, names: [...names] }, { timeoutMs });
        return projects;
      }),
    checkEntry: ({ credential: taskId }, enteredTaskId) =>
      access(never, async (client, { timeoutMs }) => {
        await client.checkEntry({ taskId, enteredTaskId }, { timeoutMs });
      }),
  };
}
