import { join } from 'node:path';
import { clientOf, type LocalCluster } from '#deploy/local/cluster.ts';
import type { LocalNode } from '#deploy/local/daemon.ts';
import { hostAddress, namespaceOf } from '#deploy/local/lan.ts';
import type { DeploymentStatusView, StackPlanView } from '#proto/api/stacks.ts';
import { formatProblem } from '#proto/text/deployment-problems.ts';
import { unacceptedOf } from '#proto/text/plans/dangers.ts';
import { shortName } from '#proto/types/stacks.ts';
import { type DockerAnswer, DockerCli } from '../../docker-cli.ts';
import { OpenCluster } from '../../e2e/e2e-cluster.ts';
import { buildImages } from '../image/images.ts';
import { type Clients, fence, type Machine, type ProjectEngine, type Report } from './engine.ts';
import { SeparateDisks } from './separate-disks.ts';
import { Witness } from './witness.ts';

/** A one-shot service without `restart` must end within this time, also on a busy machine. */
const OBSERVE = '2s';
/** The failure ends this time. */
const OBSERVE_BROKEN = '90s';

/** Returns an engine that runs projects by `shoal deploy` on three new nodes with separate disks, until `stack` ends. */
export async function startShoalEngine(
  stack: AsyncDisposableStack,
  clients: Clients = {},
): Promise<ProjectEngine> {
  const { program, projectsFolder, hostFolder } = stack.use(new SeparateDisks());
  const cluster = await OpenCluster.start({ managers: 1, workers: 2, program });
  stack.defer(async () => {
    const left = await cluster.remove();
    if (left.length > 0) throw new Error(`the cluster has left behind: ${left.join(', ')}`);
  });
  const machines = machinesOf(cluster.local);
  await Promise.all(machines.map(fence));
  const { socket } = cluster.local.nodes[0] as LocalNode;
  const docker = stack.use(new DockerCli(cluster.local.name));
  await buildImages(join(projectsFolder, 'images'), (args) => docker.output(socket, args));
  return {
    machines,
    witness: stack.use(await Witness.start(hostAddress(cluster.local.lan))),
    observesServices: true,
    projectsFolder,
    hostFolder,
    async up({ name, folder, env }, isBroken) {
      const args = ['deploy', '--yes', '--json', '--observe', isBroken ? OBSERVE_BROKEN : OBSERVE];
      const deploy = (...more: string[]) =>
        docker.runShoal(socket, [...args, ...more], { cwd: folder, env: { ...env, ...clients } });
      const first = await deploy();
      // Compose does all that the files say, so the dangers are accepted. The report keeps their texts.
      const { Dangers = [] } = JSON.parse(first.out || '{}') as Partial<StackPlanView>;
      const open = unacceptedOf(Dangers);
      return reportOf(name, open.length === 0 ? first : await deploy(`--accept=${open.join()}`));
    },
    down: async ({ name }) => void (await docker.run(socket, ['stack', 'rm', name])),
  };
}

export function machinesOf({ nodes }: Pick<LocalCluster, 'nodes'>): Machine[] {
  return nodes.map((node) => ({
    name: node.name,
    address: node.address,
    namespace: namespaceOf(node.cluster, node.name),
    client: clientOf(node),
  }));
}

function reportOf(stack: string, { code, out, err }: DockerAnswer): Report {
  const plan = JSON.parse(out || '{}') as Partial<StackPlanView & { Status: DeploymentStatusView }>;
  const { Services = [], Jobs = [], Warnings = [], Dangers = [] } = plan;
  const { WentBack = [], Kept = [], RollbackError } = plan.Status ?? {};
  const rolledBack = RollbackError === undefined ? WentBack : [...WentBack, ...Kept];
  const starting = Services.filter(({ Tasks }) => Tasks.some(({ Action }) => Action !== 'remove'));
  return {
    succeeded: code === 0,
    text: err,
    // Nodes find conflicts of files during the deployment, so the plan lacks these warnings.
    warnings: [...Warnings, ...Dangers.map(formatProblem), ...(err.match(/^Warning: .*/gm) ?? [])],
    started: [...starting.map(({ Name }) => Name), ...Jobs].map((name) => shortName(stack, name)),
    rolledBack: rolledBack.map((name) => shortName(stack, name)),
    actions: new Map(
      Services.map(({ Name, Tasks }) => [shortName(stack, Name), Tasks.map(({ Action }) => Action)]),
    ),
  };
}
