import type { ClusterRefusal, Refusal, RefusalsView } from '#proto/api/network.ts';
import { refusalKey } from '#proto/text/refusals.ts';
import type { StoreView } from '../../store/view.ts';
import type { NodeAnswer } from './ask-nodes.ts';
import { isAllowedNow, suggestionsFor } from './suggest.ts';

const LISTED_MAX = 1_000;

export interface RefusalFilter {
  /** The name of a service at either end. */
  readonly service: string | undefined;
  readonly sinceMs: number;
}

/** Joins the refusals of all nodes. `view` is the caller's: only the rules and names of its services appear. */
export function refusalsView(
  view: StoreView,
  answers: readonly NodeAnswer[],
  filter: RefusalFilter,
): RefusalsView {
  const nodes = answers.toSorted((a, b) => a.Node.localeCompare(b.Node));
  const lists = nodes.filter((answer) => 'Refusals' in answer);
  const isRecent = (at: string): boolean => Date.parse(at) >= filter.sinceMs;
  const all = merged(
    view,
    lists.flatMap(({ Node, Refusals }) =>
      Refusals.filter(({ LastAt }) => isRecent(LastAt)).flatMap((refusal) => {
        const seen = asSeenBy(view, refusal);
        return seen ? { ...seen, Nodes: [Node] } : [];
      }),
    ),
  );
  const { service } = filter;
  const listed = all.filter(({ Service, Peer }) => !service || [Service, Peer.Service].includes(service));
  const concerns = (name: string): boolean =>
    name === '*' || (service ? name === service : view.services.byName(name) !== undefined);
  return {
    Refusals: listed.slice(0, LISTED_MAX),
    More: Math.max(0, listed.length - LISTED_MAX),
    Suggestions: suggestionsFor(view, all, service),
    Missing: nodes.filter((answer) => 'Error' in answer),
    Incomplete: lists
      .filter(({ DroppedAt }) =>
        Object.entries(DroppedAt).some(([name, at]) => concerns(name) && isRecent(at)),
      )
      .map(({ Node }) => Node),
  };
}

/** A service that is newer than the refusal has only the name of the one that was refused, maybe in another project. */
function asSeenBy(view: StoreView, refusal: Refusal): Refusal | undefined {
  const { Service, Peer, LastAt } = refusal;
  const isShown = (name: string): boolean =>
    (view.services.byName(name)?.createdAtMs ?? Infinity) <= Date.parse(LastAt);
  if (!isShown(Service)) return undefined;
  if (Peer.Service === undefined || view.whole === undefined || isShown(Peer.Service)) return refusal;
  return { ...refusal, Peer: { Address: Peer.Address, Service: HIDDEN } };
}

/** Stands for the name of a service that the caller may not see. No service has this name. */
const HIDDEN = '(other service)';

function merged(view: StoreView, refusals: readonly Omit<ClusterRefusal, 'AllowedNow'>[]): ClusterRefusal[] {
  const newestFirst = refusals.toSorted((a, b) => Date.parse(b.LastAt) - Date.parse(a.LastAt));
  return [...Map.groupBy(newestFirst, refusalKey).values()].map((same) => {
    const newest = same[0] as Refusal;
    return {
      ...newest,
      Count: same.reduce((sum, { Count }) => sum + Count, 0),
      Nodes: [...new Set(same.flatMap(({ Nodes }) => Nodes))].sort(),
      AllowedNow: isAllowedNow(view, newest),
    };
  });
}
