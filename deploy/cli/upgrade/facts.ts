import { callApi } from '#proto/api/client.ts';
import type { NodeJson } from '#proto/api/docker.ts';
import { releaseOf } from '#proto/types/version.ts';
import type { EngineClient } from '../engine-client.ts';
import { readVolumes } from '../progress/volume-status.ts';
import type { UpgradeFacts, UpgradeNode } from './plan.ts';

export async function readUpgradeFacts(client: EngineClient, target: string): Promise<UpgradeFacts> {
  const [nodes, services, volumes] = await Promise.all([
    callApi(client, 'GET /nodes'),
    callApi(client, 'GET /services'),
    readVolumes(client),
  ]);
  services.sort((a, b) => a.Spec.Name.localeCompare(b.Spec.Name));
  const { migrationRisks } = await import('./migrations.ts');
  const { readDefaultsFacts } = await import('./defaults/facts.ts');
  const { changedDefaults } = await import('./defaults/risks.ts');
  const hasWorkers = nodes.some(({ Spec }) => Spec.Role === 'worker');
  return {
    target,
    changes: [
      ...changedDefaults(await readDefaultsFacts(client, services, hasWorkers)),
      ...migrationRisks(services, volumes),
    ],
    nodes: nodes.map(nodeOf),
    services: services.map(({ Spec: { Name, Mode, EndpointSpec } }) => ({
      name: Name,
      ...(Mode.Replicated && { replicas: Mode.Replicated.Replicas }),
      hasHostPorts: EndpointSpec?.Ports?.some(({ PublishMode }) => PublishMode === 'host') ?? false,
    })),
  };
}

export function nodeOf({ ID, Spec, Description, Status, ManagerStatus }: NodeJson): UpgradeNode {
  const { EngineVersion = '' } = Description.Engine;
  const isManager = Spec.Role === 'manager';
  return {
    id: ID,
    name: Description.Hostname ?? '',
    release: releaseOf(EngineVersion) ?? EngineVersion,
    state: Status.State,
    role: ManagerStatus?.Leader ? 'leader' : isManager ? 'manager' : 'worker',
    isReachable: ManagerStatus?.Reachability === 'reachable',
  };
}
