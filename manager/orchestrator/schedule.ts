import { pendingTasks } from '#scheduler/cluster-facts.ts';
import { NodeLoads } from '#scheduler/node-loads.ts';
import { place } from '#scheduler/place.ts';
import { blockedTaskChange, type Change } from '../store/changes.ts';
import type { Controller } from './controller.ts';

/**
 * Assigns pending tasks to nodes. If a task finds no node, writes the reason to its status, and again only when the
 * reason changes.
 */
export const scheduleController: Controller = {
  name: 'schedule',
  plan(view, { nowMs, scope, usage }) {
    const pending = pendingTasks(view, scope.services);
    if (pending.length === 0) return { changes: [] };
    const { placed, waiting } = place(view, pending, new NodeLoads(view.nodes.all(), usage), nowMs);
    return {
      changes: [
        ...placed.map(({ task, nodeId }): Change => ({ kind: 'assignTask', taskId: task.id, nodeId })),
        ...waiting
          .filter(({ task, reason }) => task.status.error !== reason)
          .map(({ task, reason }) => blockedTaskChange(task, reason, nowMs)),
      ],
    };
  },
};
