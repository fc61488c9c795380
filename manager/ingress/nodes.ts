import type { RouteView } from '#proto/api/ingress.ts';
import { conditionsOf } from '#proto/types/conditions.ts';
import { ingressProblemsOf } from '#proto/types/ingress/conditions.ts';
import { isIngressNode } from '#proto/types/ingress/nodes.ts';
import type { HttpRoute } from '#proto/types/ingress/route.ts';
import type { Node } from '#proto/types/objects.ts';
import { INGRESS_SETTINGS } from '#proto/types/settings/http-table.ts';
import { isOlderEngine } from '#proto/types/version.ts';
import { type StoreView, wholeOf } from '../store/view.ts';

/** A problem names at most this many nodes and counts the rest. */
const NODES_NAMED_MAX = 5;

/** Tells which ingress nodes serve a route. */
export class IngressNodes {
  readonly #total: number;
  /** Usually few of a thousand nodes, so each route looks only at these. */
  readonly #doubtful: readonly Node[];
  readonly #selector: string | undefined;

  constructor(view: StoreView) {
    // A scoped view hides the messages of conditions. Each route gets only those about itself.
    const { nodes, cluster } = wholeOf(view);
    const all = [...nodes.all()].filter((node) => isIngressNode(node, cluster));
    this.#total = all.length;
    this.#doubtful = all.filter((node) => whyAbsent(node) !== undefined || conditionsOf(node).length > 0);
    this.#selector = cluster?.spec.labels?.[INGRESS_SETTINGS.ingressNodes.label];
  }

  get total(): number {
    return this.#total;
  }

  stateOf(serviceName: string, route: HttpRoute): Pick<RouteView, 'Nodes' | 'Problems'> {
    const failing = this.#doubtful.flatMap((node) => {
      const problem = whyAbsent(node) ?? ingressProblemsOf(node, serviceName, route).join('; ');
      return problem === '' ? [] : [{ name: node.description?.hostname ?? node.id, problem }];
    });
    const problems = [...Map.groupBy(failing, ({ problem }) => problem)].map(
      ([problem, nodes]) => `${nodesText(nodes.map(({ name }) => name))}: ${problem}`,
    );
    return {
      Nodes: { Serving: this.#total - failing.length, Total: this.#total },
      Problems: this.#total === 0 && this.#selector !== undefined ? [noNodeText(this.#selector)] : problems,
    };
  }
}

function whyAbsent({ status, description }: Node): string | undefined {
  if (status.state === 'down') return 'down, so requests to its address may fail';
  const { since } = INGRESS_SETTINGS.ingressNodes;
  return isOlderEngine(description?.engine.version ?? '', since)
    ? `routes need Shoal ${since} or later`
    : undefined;
}

function nodesText(names: readonly string[]): string {
  const others = names.length > NODES_NAMED_MAX ? ` and ${names.length - NODES_NAMED_MAX} more` : '';
  return `node${names.length > 1 ? 's' : ''} ${names.toSorted().slice(0, NODES_NAMED_MAX).join(', ')}${others}`;
}

function noNodeText(selector: string): string {
  return `no node has the label that ${INGRESS_SETTINGS.ingressNodes.label} asks for: run "shoal node update --label-add ${selector} NODE"`;
}
