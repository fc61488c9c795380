import { Command } from 'commander';
import { callApi } from '#proto/api/client.ts';
import type { NodeJson } from '#proto/api/docker.ts';
import { releaseOf, SHOAL_VERSION } from '#proto/types/version.ts';
import { clientFor } from '../context.ts';
import type { EngineClient } from '../engine-client.ts';
import { printJson, printTable } from '../output.ts';
import { readKnownVolumes } from '../volume/requests.ts';
import { planUpgrade, type UpgradeFacts, type UpgradeNode, type UpgradePlan } from './plan.ts';

/** `shoal upgrade plan`: says in which order to upgrade the nodes of a cluster, and what can go wrong. */
export function upgradeCommand(): Command {
  const upgrade = new Command('upgrade').description('Prepare the upgrade of a cluster');
  upgrade
    .command('plan')
    .description('Show the order of the nodes, what waits until the end, and risks')
    .option('--json', 'print the plan as JSON', false)
    .action(async (opts: { json: boolean }, command: Command) => {
      const plan = planUpgrade(await readFacts(clientFor(command)));
      if (opts.json) printJson(plan);
      else print(plan);
    });
  return upgrade;
}

async function readFacts(client: EngineClient): Promise<UpgradeFacts> {
  const [nodes, services, volumes] = await Promise.all([
    callApi(client, 'GET /nodes'),
    callApi(client, 'GET /services'),
    readKnownVolumes(client),
  ]);
  const { checkAdoption } = await import('../volume/adoption.ts');
  return {
    target: SHOAL_VERSION,
    nodes: nodes.map(nodeOf),
    services: services.map(({ Spec: { Name, Mode, EndpointSpec } }) => ({
      name: Name,
      ...(Mode.Replicated && { replicas: Mode.Replicated.Replicas }),
      hasHostPorts: EndpointSpec?.Ports?.some(({ PublishMode }) => PublishMode === 'host') ?? false,
    })),
    volumeRisks: checkAdoption(volumes, services),
  };
}

function nodeOf({ Spec, Description, Status, ManagerStatus }: NodeJson): UpgradeNode {
  const { EngineVersion = '' } = Description.Engine;
  const isManager = Spec.Role === 'manager';
  return {
    name: Description.Hostname ?? '',
    release: releaseOf(EngineVersion) ?? EngineVersion,
    state: Status.State,
    role: ManagerStatus?.Leader ? 'leader' : isManager ? 'manager' : 'worker',
    isReachable: ManagerStatus?.Reachability === 'reachable',
  };
}

function print({ steps, waits, risks }: UpgradePlan): void {
  const rows = steps.map(({ name, role, release, state, isDone }, index) => {
    return [`${index + 1}`, name, role, release, state, isDone ? 'done' : 'upgrade'];
  });
  printTable(['STEP', 'NODE', 'ROLE', 'VERSION', 'STATE', 'ACTION'], rows);
  if (waits !== undefined) console.log(`\n${waits}`);
  for (const { what, advice } of risks) console.log(`\nRisk: ${what}\n  → ${advice}`);
}
