import { type LocalNode, METRICS_PORT } from '#deploy/local/daemon.ts';

/** Returns the value of a node's metric; `name` includes its labels. */
async function gauge({ address }: LocalNode, name: string): Promise<number> {
  // A busy daemon may close a kept connection just as it is used again.
  const answer = await fetch(`http://${address}:${METRICS_PORT}/metrics`, {
    headers: { connection: 'close' },
  });
  const line = (await answer.text()).split('\n').find((each) => each.startsWith(`${name} `));
  if (line === undefined) throw new Error(`the metrics of ${address} have no ${name}`);
  return Number(line.slice(name.length));
}

/** Returns the value of a metric on each node. */
export function gauges(nodes: readonly LocalNode[], name: string): Promise<number[]> {
  return Promise.all(nodes.map((node) => gauge(node, name)));
}
