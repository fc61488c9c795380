import { Command } from 'commander';
import { callApi } from '#proto/api/client.ts';
import type { NodeJson } from '#proto/api/docker.ts';
import { releaseOf, SHOAL_VERSION } from '#proto/types/version.ts';
import { clientFor } from '../context.ts';
import type { EngineClient } from '../engine-client.ts';
import type { Finding } from '../findings/finding.ts';
import { checkNode } from '../findings/node-checks.ts';
import { printJson, printTable } from '../output.ts';
import { readKnownVolumes } from '../volume/requests.ts';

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

/** What a plan for an upgrade depends on. */
export interface UpgradeFacts {
  /** The release of the program that makes the plan, to which the nodes are upgraded. */
  readonly target: string;
  readonly nodes: readonly UpgradeNode[];
  readonly services: readonly UpgradeService[];
  /** The volumes that the upgrade adopts. They remain a risk afterwards, until the operator opts in. */
  readonly volumeRisks: readonly Finding[];
}

export interface UpgradeNode {
  readonly name: string;
  /** Release of Shoal, such as `0.2.0`. */
  readonly release: string;
  readonly state: string;
  readonly role: 'leader' | 'manager' | 'worker';
  readonly isReachable: boolean;
}

interface UpgradeService {
  readonly name: string;
  /** Undefined for global services and jobs. */
  readonly replicas?: number;
  readonly hasHostPorts: boolean;
}

export interface UpgradePlan {
  /** The nodes in the order in which to upgrade them. */
  readonly steps: readonly (UpgradeNode & { readonly isDone: boolean })[];
  /** A message that names the nodes to upgrade before new features can be used; absent if all nodes are upgraded. */
  readonly waits?: string;
  readonly risks: readonly Finding[];
}

const ORDER = { manager: 0, leader: 1, worker: 2 } as const;

/** Returns the order of an upgrade and what can go wrong. */
export function planUpgrade({ target, nodes, services, volumeRisks }: UpgradeFacts): UpgradePlan {
  const steps = nodes
    .map((node) => ({ ...node, isDone: node.release === target }))
    .sort((a, b) => ORDER[a.role] - ORDER[b.role] || (a.name < b.name ? -1 : 1));
  const old = steps.filter(({ isDone }) => !isDone);
  const managers = old.filter(({ role }) => role !== 'worker').map(({ name }) => name);
  const waitsFor = managers.length > 0 ? managers : old.map(({ name }) => name);
  const waits = `Features that are new in ${target} are refused until these nodes are upgraded: ${waitsFor.join(', ')}`;
  return {
    steps,
    ...(old.length > 0 && { waits }),
    risks:
      old.length === 0
        ? volumeRisks
        : [...nodeRisks(nodes), ...serviceRisks(services), ...volumeRisks, BACKUP],
  };
}

const BACKUP: Finding = {
  level: 'warning',
  what: 'the cluster does not know when its last backup was made',
  advice: 'make one: shoal swarm backup FILE',
};

function nodeRisks(nodes: readonly UpgradeNode[]): Finding[] {
  const managers = nodes.filter(({ role }) => role !== 'worker');
  const reachable = managers.filter(({ isReachable }) => isReachable).length;
  const needed = Math.floor(managers.length / 2) + 1;
  const down = nodes.flatMap(({ name, state, release: version }) =>
    checkNode({ name, state, version, closedPorts: [] }, version),
  );
  if (reachable > needed) return down;
  const what = `${reachable} of ${managers.length} managers are reachable and ${needed} are needed: while one restarts, the cluster accepts no changes`;
  const advice = 'repair or add managers first, or accept the pause: running tasks continue';
  return [{ level: 'warning', what, advice }, ...down];
}

function serviceRisks(services: readonly UpgradeService[]): Finding[] {
  const single = services.filter(({ replicas }) => replicas === 1).map(({ name }) => name);
  const onHost = services.filter(({ hasHostPorts }) => hasHostPorts).map(({ name }) => name);
  const advice =
    'containers continue during the upgrade; before a reboot of a node, drain it, if it has no volumes or all nodes run 0.4.0: older ones do not move data';
  return [
    ...(single.length > 0 ? [{ what: `services with one replica: ${single.join(', ')}`, advice }] : []),
    ...(onHost.length > 0
      ? [{ what: `services with ports of single nodes: ${onHost.join(', ')}`, advice }]
      : []),
  ].map((risk) => ({ level: 'warning', ...risk }));
}
