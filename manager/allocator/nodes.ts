import { meshIndexMax } from '#proto/types/mesh.ts';
import type { Controller } from '../orchestrator/controller.ts';
import type { Change } from '../store/changes.ts';

/**
 * Allocates the lowest free mesh index to each new node. The addresses that a node uses for published ports are
 * computed from it.
 */
export const nodeAllocator: Controller = {
  name: 'nodes',
  plan(view, { scope }) {
    if (view.cluster === undefined || scope.nodes.size === 0) return { changes: [] };
    const indexMax = meshIndexMax(view.cluster.meshPool);
    const waiting = view.nodes.withoutMeshIndex;
    if (waiting.size === 0 || view.nodes.size - waiting.size >= indexMax) return { changes: [] };
    const taken = new Set([...view.nodes.all()].map(({ meshIndex }) => meshIndex));
    const changes: Change[] = [];
    let meshIndex = 1;
    for (const node of waiting.all()) {
      while (taken.has(meshIndex)) meshIndex++;
      if (meshIndex > indexMax) break;
      taken.add(meshIndex);
      changes.push({ kind: 'allocateNode', nodeId: node.id, meshIndex });
    }
    return { changes };
  },
};
