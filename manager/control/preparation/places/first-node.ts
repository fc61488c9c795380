import type { NodeId, ServiceId } from '#proto/types/ids.ts';
import type { Revision, Service } from '#proto/types/objects.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';
import { chooseNode } from '#scheduler/choose-node.ts';
import type { ClusterFacts } from '#scheduler/cluster-facts.ts';
import { type StoreView, wholeOf } from '../../../store/view.ts';
import type { Survey } from './survey.ts';

/** More replicas of one service are not counted when their node is chosen. The plan's forecast places all. */
const COUNTED_REPLICAS_MAX = 100;

/** Returns the candidate that the scheduler prefers for all tasks of these services; undefined if none has room. */
export function bestNodeOf(
  view: StoreView,
  { usage, isConfined }: Survey,
  specs: readonly ServiceSpec[],
  candidates: readonly NodeId[],
): NodeId | undefined {
  if (usage === undefined) return undefined;
  const services = specs.map((spec) => unstored(spec, isConfined));
  const members = services.flatMap(({ id, spec: { mode } }) => {
    const length =
      mode.kind === 'replicated' ? Math.min(Math.max(mode.replicas, 1), COUNTED_REPLICAS_MAX) : 1;
    return Array.from({ length }, () => ({ serviceId: id, specVersion: 0 }));
  });
  const choice = chooseNode(factsWith(view, services), usage, members, (id) => candidates.includes(id));
  return 'nodeId' in choice ? choice.nodeId : undefined;
}

const STORED = { version: 0, createdAtMs: 0, updatedAtMs: 0 };

function unstored(spec: ServiceSpec, isConfined: boolean): Service {
  return {
    ...STORED,
    id: `planned/${spec.name}` as ServiceId,
    spec,
    specVersion: 0,
    tasksMade: 0,
    isConfined,
  };
}

function revisionOf({ id, spec: { name, labels = {}, task, endpoint } }: Service): Revision {
  const ports = endpoint?.ports ?? [];
  return { ...STORED, serviceId: id, specVersion: 0, serviceName: name, serviceLabels: labels, task, ports };
}

function factsWith(scoped: StoreView, added: readonly Service[]): ClusterFacts {
  const view = wholeOf(scoped);
  const { version, nodes, tasks, networks, owners, projects } = view;
  const byId = new Map(added.map((service) => [service.id, service]));
  return {
    ...{ version, nodes, tasks, networks, owners, projects },
    services: {
      get: (id) => byId.get(id) ?? view.services.get(id),
      byName: (name) => added.find(({ spec }) => spec.name === name) ?? view.services.byName(name),
    },
    revision(id, specVersion) {
      const service = byId.get(id);
      return service === undefined ? view.revision(id, specVersion) : revisionOf(service);
    },
    needOf: (revision) => view.needOf(revision),
  };
}
