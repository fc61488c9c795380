import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { runCommand } from '#deploy/local/lan.ts';
import { busyboxContext } from '#test/support/busybox-image.ts';
import type { E2eCluster } from '#test/support/e2e/e2e-cluster.ts';
import { ask, type Question, successful, trusting } from '#test/support/e2e/https/site.ts';
import { runningProcesses } from '#test/support/processes.ts';
import { waitFor } from '#test/support/wait-for.ts';
import type { Sides } from '../network/comparison.ts';
import { quantile } from '../statistics.ts';
import type { Sample } from '../subject.ts';
import type { IngressLab } from './ingress-lab.ts';
import { createWeb } from './steering.ts';

const TURNS = 5;
const REQUESTS = 1_000;
const PAUSE_MS = 5;
/** With a path, because the shell would run its own copy under the shell's name. */
const COMPILER = '/bin/yes compiler';

/** Measures a route's latency on a single server, in turns with and without a build that has two busy processes for each CPU. */
export async function latencyBesideBuild(lab: IngressLab, signal: AbortSignal): Promise<Sides> {
  const cluster = await lab.cluster({ managers: 1, workers: 0 });
  const { host, root } = await createWeb(cluster, []);
  const question = { host, address: cluster.node('m1').address, agent: trusting(root, { keepAlive: true }) };
  const sides = { ours: [] as Sample[], theirs: [] as Sample[] };
  await latencies(question, signal);
  for (let turn = 0; turn < TURNS; turn++) {
    sides.theirs.push(...(await latencies(question, signal)));
    await using _build = await busyBuild(cluster, turn);
    sides.ours.push(...(await latencies(question, signal)));
  }
  question.agent.destroy();
  return sides;
}

async function latencies(question: Question, signal: AbortSignal): Promise<Sample[]> {
  const timesUs: number[] = [];
  await using _priority = await realtimePriority();
  while (timesUs.length < REQUESTS) {
    await sleep(PAUSE_MS, undefined, { signal });
    const askedAtMs = performance.now();
    successful(await ask(question));
    timesUs.push((performance.now() - askedAtMs) * 1_000);
  }
  return [
    { figure: 'build-p50', value: quantile(timesUs, 0.5) },
    { figure: 'build-p99', value: quantile(timesUs, 0.99) },
  ];
}

/** Visitors have CPUs of their own, so the build must not delay the client. */
async function realtimePriority(): Promise<AsyncDisposable> {
  const pid = String(process.pid);
  await runCommand(['chrt', '--fifo', '--pid', '1', pid]);
  return {
    [Symbol.asyncDispose]: async () => void (await runCommand(['chrt', '--other', '--pid', '0', pid])),
  };
}

async function busyBuild(cluster: E2eCluster, turn: number): Promise<AsyncDisposable> {
  const [count, command] = [2 * availableParallelism(), `${COMPILER}-${process.pid}-${turn}`];
  const script = `RUN for i in $(seq ${count}); do ${command} >/dev/null & done; wait\n`;
  const building = cluster.try('m1', 'build', busyboxContext(join(cluster.folder, 'busy'), script));
  const compilers = () => runningProcesses().filter((each) => each.command === command);
  await waitFor('the build uses all CPUs', () => compilers().length === count);
  return {
    async [Symbol.asyncDispose]() {
      for (const { pid } of compilers()) process.kill(Number(pid), 'SIGKILL');
      await building;
    },
  };
}
