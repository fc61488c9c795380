import { randomBytes } from 'node:crypto';
import { mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { clientOf } from '#deploy/local/cluster.ts';
import type { LocalNode } from '#deploy/local/daemon.ts';
import { namespaceOf, runCommand } from '#deploy/local/lan.ts';
import { callApi } from '#proto/api/client.ts';
import { DockerCli } from '#test/support/docker-cli.ts';
import type { Sides } from '../network/comparison.ts';
import { benchSize } from '../size.ts';
import type { Figure, Sample } from '../subject.ts';
import { usageIn } from './accounting.ts';
import { IMAGE } from './image.ts';
import { startPackaged } from './packaged.ts';

const CLUSTER = 'benchb';
const FEW = Math.ceil(20 * benchSize());
const MANY = Math.ceil(200 * benchSize());
const LAYER_BYTES = 1_000_000;
const COMPOSE = `name: bench
services:
  web:
    build: .
    command: [obedient]
    configs: [settings]
    deploy: {update_config: {monitor: 1ms}}
configs:
  settings: {file: settings}
`;

export const BUILD_FIGURES: readonly Figure[] = (
  [
    { name: 'images-200-vs-20', meaning: 'images after 200 deployments with builds', unit: 'count' },
    { name: 'configs-200-vs-20', meaning: 'configs then', unit: 'count' },
    { name: 'pss-200-vs-20', meaning: 'memory then', unit: 'MiB' },
    { name: 'disk-200-vs-20', meaning: 'the data root then', unit: 'MiB' },
  ] as const
).map((figure) => ({ ...figure, goal: 1.1, peer: 'after 20' }));

/** Deploys a service many times, each time with a new layer and a new config. The peer is the same node after a tenth. */
export async function afterBuilds(restMs: number, signal: AbortSignal): Promise<Sides> {
  await using stack = new AsyncDisposableStack();
  const { node } = await startPackaged(CLUSTER, stack);
  const cli = stack.use(new DockerCli(CLUSTER));
  const cwd = stack.use(mkdtempDisposableSync(join(tmpdir(), 'shoal-bench-builds-'))).path;
  writeFileSync(join(cwd, 'compose.yaml'), COMPOSE);
  writeFileSync(join(cwd, 'Dockerfile'), `FROM ${IMAGE}\nCOPY program /\n`);
  const deploy = async (times: number): Promise<Sample[]> => {
    for (let left = times; left > 0; left--) {
      signal.throwIfAborted();
      writeFileSync(join(cwd, 'program'), randomBytes(LAYER_BYTES));
      writeFileSync(join(cwd, 'settings'), randomBytes(16).toString('hex'));
      const { code, out, err } = await cli.runShoal(node.socket, ['deploy', '--observe', '0s'], { cwd });
      if (code !== 0) throw new Error(`shoal deploy: exit ${code}: ${out}${err}`);
    }
    await sleep(restMs, undefined, { signal });
    return await samplesOf(node);
  };
  return { theirs: await deploy(FEW), ours: await deploy(MANY - FEW) };
}

async function samplesOf(node: LocalNode): Promise<Sample[]> {
  const { pssMib } = usageIn(namespaceOf(CLUSTER, node.name));
  const images = await clientOf(node).call<object[]>('GET', '/images/json');
  const configs = await callApi(clientOf(node), 'GET /configs');
  const diskKib = Number.parseInt(await runCommand(['du', '-sxk', node.dataRoot]), 10);
  return [
    { figure: 'images-200-vs-20', value: images.length },
    { figure: 'configs-200-vs-20', value: configs.length },
    { figure: 'pss-200-vs-20', value: pssMib },
    { figure: 'disk-200-vs-20', value: diskKib / 1_024 },
  ];
}
