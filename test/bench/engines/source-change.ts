import { mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { removeLocalCluster, startLocalCluster } from '#deploy/local/cluster.ts';
import type { LocalNode } from '#deploy/local/daemon.ts';
import { busyboxContext } from '../../support/busybox-image.ts';
import { DockerCli } from '../../support/docker-cli.ts';
import { untilQuiet } from '../quiet.ts';
import { Polling } from './polling.ts';

const CLUSTER = 'benchs';
const NODES = 3;
const PORT = 8080;
const POLL_MS = 20;
const SETTLE_MS = 10_000;
const CHANGES = 3;

const DOCKERFILE = `COPY server.sh /
CMD ["/bin/sh", "/server.sh"]
`;
const COMPOSE = `services:
  web:
    build: .
    ports: ["${PORT}:80"]
    deploy: {mode: global}
`;

function serverOf(version: number): string {
  return `mkdir /www && echo "version ${version} of $(hostname)" > /www/index.html
trap 'exit 0' TERM
httpd -f -p 80 -h /www &
wait
`;
}

/** Starts three nodes, and returns for some changes of a source line the milliseconds until a new task answers from each. */
export async function timeSourceChanges(signal: AbortSignal): Promise<number[]> {
  await removeLocalCluster(CLUSTER);
  await using stack = new AsyncDisposableStack();
  stack.defer(() => removeLocalCluster(CLUSTER));
  const { nodes } = await startLocalCluster({ name: CLUSTER, managers: 1, workers: NODES - 1 });
  const { socket, address } = nodes[0] as LocalNode;
  using cli = new DockerCli(CLUSTER);
  using folder = mkdtempDisposableSync(join(tmpdir(), 'shoal-bench-source-'));
  const cwd = busyboxContext(join(folder.path, 'app'), DOCKERFILE);
  writeFileSync(join(cwd, 'compose.yaml'), COMPOSE);
  const polling = new Polling(socket, { pollMs: POLL_MS, signal });
  const deploy = async (): Promise<void> => {
    const { code, out, err } = await cli.runShoal(socket, ['deploy'], { cwd });
    if (code !== 0) throw new Error(`shoal deploy: exit ${code}: ${out}${err}`);
  };
  writeFileSync(join(cwd, 'server.sh'), serverOf(0));
  await deploy();
  const times: number[] = [];
  for (let version = 1; version <= CHANGES; version++) {
    await untilQuiet(SETTLE_MS, signal);
    writeFileSync(join(cwd, 'server.sh'), serverOf(version));
    const [ms] = await Promise.all([
      polling.timed(() => untilAllAnswer(polling, address, version)),
      deploy(),
    ]);
    times.push(ms);
  }
  return times;
}

/** The published port balances over the tasks, and each task answers with its own host name. */
function untilAllAnswer(polling: Polling, address: string, version: number): Promise<void> {
  const answers = new Set<string>();
  return polling.until(`version ${version} on ${NODES} nodes`, async () => {
    const response = await fetch(`http://${address}:${PORT}/`).catch(() => undefined);
    const text = await response?.text();
    if (text?.startsWith(`version ${version} `)) answers.add(text);
    return answers.size === NODES;
  });
}
