import { text } from 'node:stream/consumers';
import { clientOf } from '#deploy/local/cluster.ts';
import { SwarmLab } from '#test/support/e2e/swarm-lab.ts';
import { waitFor } from '#test/support/wait-for.ts';
import { IMAGE, imageRoot, importImage } from '../../engines/image.ts';
import { benchSize } from '../../size.ts';
import type { Part } from './part.ts';

const ROUNDS = 100;
const COMMAND = ['/bin/busybox', 'true'];

export const RELAYED_EXEC: Part = {
  slice: 'exec',
  figures: [
    { name: 'exec-local', meaning: '`docker exec` on the node of the task, median', unit: 'ms' },
    { name: 'exec-relayed', meaning: 'the same through a manager, of that time', unit: '%', bar: 150 },
    {
      name: 'exec-api',
      meaning: 'the same for its three requests, without the start of a client',
      unit: '%',
    },
  ],
  async measure(signal) {
    await using lab = await SwarmLab.open('exe', 1, 1);
    const id = await startTask(lab);
    const cli = await medians(signal, async (node) => {
      const { code, err } = await lab.docker(node, 'exec', id, ...COMMAND);
      if (code !== 0) throw new Error(`docker exec on ${node}: ${err}`);
    });
    const api = await medians(signal, async (node) => {
      const client = lab.client(node);
      const body = { Cmd: COMMAND, AttachStdout: true };
      const { Id } = await client.call<{ Id: string }>('POST', `/containers/${id}/exec`, { body });
      await text(await client.hijack('POST', `/exec/${Id}/start`, { body: {} }));
      await client.call('GET', `/exec/${Id}/json`);
    });
    return [
      { figure: 'exec-local', value: cli.localMs },
      { figure: 'exec-relayed', value: (100 * cli.relayedMs) / cli.localMs },
      { figure: 'exec-api', value: (100 * api.relayedMs) / api.localMs },
    ];
  },
};

/** Returns the id of the container of a task on w1. */
async function startTask(lab: SwarmLab): Promise<string> {
  for (const node of lab.cluster.nodes) await importImage(clientOf(node), await imageRoot());
  const ContainerSpec = { Image: IMAGE, Command: ['/bin/busybox', 'sleep', '1000'] };
  const TaskTemplate = { ContainerSpec, Placement: { Constraints: ['node.role==worker'] } };
  await lab.client('m1').call('POST', '/services/create', { body: { Name: 'idle', TaskTemplate } });
  return await waitFor('the task runs', async () => {
    const { Id, State } = await lab
      .client('m1')
      .call<{ Id: string; State: { Running: boolean } }>('GET', '/containers/idle.1/json');
    return State.Running && Id;
  });
}

/** Alternates between the nodes, so that other load on the machine slows both down alike. */
async function medians(
  signal: AbortSignal,
  exec: (node: string) => Promise<void>,
): Promise<{ readonly localMs: number; readonly relayedMs: number }> {
  const times = { w1: [] as number[], m1: [] as number[] };
  for (let round = 0; round < Math.max(5, ROUNDS * benchSize()); round++)
    for (const [node, list] of Object.entries(times)) {
      signal.throwIfAborted();
      const startMs = performance.now();
      await exec(node);
      list.push(performance.now() - startMs);
    }
  const median = (list: number[]): number => list.sort((a, b) => a - b)[list.length >> 1] ?? Number.NaN;
  return { localMs: median(times.w1), relayedMs: median(times.m1) };
}
