import { cpSync, mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { type LocalCluster, removeLocalCluster, startLocalCluster } from '#deploy/local/cluster.ts';
import { type LocalNode, stopDaemon } from '#deploy/local/daemon.ts';
import type { Lan } from '#deploy/local/lan.ts';
import { runCommand } from '#deploy/local/lan.ts';
import { DockerCli } from '#test/support/docker-cli.ts';
import { E2eCluster, type E2eOpts } from '#test/support/e2e/e2e-cluster.ts';
import { uniqueName } from '#test/support/unique-name.ts';
import { Disk } from './disks.ts';
import { fence } from './links.ts';
import { MANAGERS, WORKERS } from './plan.ts';
import { Server } from './server.ts';

/** Not below the temporary directory, which the test runner removes when a job ends. */
const SAVED_LOGS = join(import.meta.dirname, '../../.cache/chaos');

/** A local cluster in which each node has a disk of its own. */
export interface Lab extends AsyncDisposable {
  readonly cluster: E2eCluster;
  readonly lan: Lan;
  readonly local: LocalCluster;
  server(name: string): Server;
  /** Copies the logs of the daemons into a new folder that outlives the cluster, and returns its path. */
  saveLogs(): string;
}

export interface LabOpts extends E2eOpts {
  /** Such as `2G`. Only what a node writes takes memory. */
  readonly diskSize?: string;
}

export async function openLab(
  opts: LabOpts = { managers: MANAGERS.length, workers: WORKERS.length },
  // Unique among the processes of this machine, and short enough for names of devices.
  name = uniqueName('x'),
): Promise<Lab> {
  await using stack = new AsyncDisposableStack();
  const folder = mkdtempSync(join(tmpdir(), `shoal-${name}-`));
  stack.defer(() => rmSync(folder, { recursive: true, force: true }));
  stack.defer(() => removeLocalCluster(name));
  let disks = new Map<string, Disk>();
  const prepare = async (planned: readonly LocalNode[]): Promise<void> => {
    disks = await createDisks(planned, { folder: join(folder, 'disks'), size: opts.diskSize }, stack);
  };
  const local = await startLocalCluster({ name, ...opts, prepare });
  const { lan, nodes } = local;
  const servers = nodes.map(
    (node) => new Server(node, { disk: disks.get(node.name) as Disk, lan, folder, program: opts.program }),
  );
  stack.defer(
    async () =>
      void (await Promise.all(servers.filter(({ isOn }) => isOn).map(({ node }) => stopDaemon(node)))),
  );
  for (const node of nodes) await fence(node, lan);
  const cluster = new E2eCluster(local, { docker: stack.use(new DockerCli(name)), folder });
  const opened = stack.move();
  return {
    ...{ cluster, lan, local },
    server: (wanted) => servers.find(({ node }) => node.name === wanted) as Server,
    saveLogs: () => saveLogs(local),
    [Symbol.asyncDispose]: () => opened.disposeAsync(),
  };
}

/** The disks are in memory, so that clusters of several runs do not wait for one real disk. */
async function createDisks(
  nodes: readonly LocalNode[],
  { folder, size }: { readonly folder: string; readonly size: string | undefined },
  stack: AsyncDisposableStack,
): Promise<Map<string, Disk>> {
  mkdirSync(folder);
  await runCommand(['mount', '-t', 'tmpfs', 'tmpfs', folder]);
  stack.defer(async () => void (await runCommand(['umount', '--lazy', folder])));
  const disks = new Map<string, Disk>();
  for (const { name, dataRoot } of nodes)
    disks.set(name, stack.use(await Disk.create(join(folder, name), dataRoot, size)));
  return disks;
}

function saveLogs({ nodes }: LocalCluster): string {
  mkdirSync(SAVED_LOGS, { recursive: true });
  const folder = mkdtempSync(join(SAVED_LOGS, 'logs-'));
  for (const { logFile } of nodes) cpSync(logFile, join(folder, basename(logFile)));
  return folder;
}
