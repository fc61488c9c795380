import type { Cluster, Node } from '../objects.ts';
import { swarmSettingsOf } from '../settings/read.ts';

/** Whether a node serves routes: every node does, unless the swarm's label `shoal.ingress.nodes` chooses some. */
export function isIngressNode(node: Pick<Node, 'spec'>, cluster: Pick<Cluster, 'spec'> | undefined): boolean {
  const selector = swarmSettingsOf(cluster?.spec).ingressNodes;
  if (selector === undefined) return true;
  const { labels = {} } = node.spec;
  return (
    Object.hasOwn(labels, selector.key) && (selector.value ?? labels[selector.key]) === labels[selector.key]
  );
}
