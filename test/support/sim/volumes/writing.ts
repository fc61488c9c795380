import type { SimCluster } from '../cluster/cluster.ts';
import type { SimNode } from '../cluster/node.ts';

const WRITE_EVERY_MS = 1_000;

/** Lets all tasks write for this time, or until `isOver` returns true. */
export async function writeFor(cluster: SimCluster, ms: number, isOver = () => false): Promise<void> {
  for (let leftMs = ms; leftMs > 0 && !cluster.violation && !isOver(); leftMs -= WRITE_EVERY_MS) {
    await cluster.run(Math.min(leftMs, WRITE_EVERY_MS));
    cluster.ledger.writeAll();
  }
}

export function nodeWithData(cluster: SimCluster, among: readonly SimNode[]): SimNode | undefined {
  return among.find(({ id }) =>
    cluster
      .view()
      ?.volumes.byNode(id)
      .some(({ data }) => data?.nodeId === id),
  );
}
