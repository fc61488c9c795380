import { refused } from '#proto/base/errors.ts';
import { writableFilesOf } from '#proto/types/file-origins.ts';
import type { Node, Service, Task } from '#proto/types/objects.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';
import { isOlderEngine } from '#proto/types/version.ts';
import { namedMountsOf } from '#proto/types/volumes/rules.ts';
import { withAllowedScale } from '../../orchestrator/autoscale/allowed-scale.ts';
import { stateOf } from '../../orchestrator/in-scope.ts';
import { holderOf, isOlderVolume } from '../../orchestrator/inheritance.ts';
import { serviceCheckOf } from '../../orchestrator/placement.ts';
import { newestOf, nodeNameOf } from '../../orchestrator/slots.ts';
import type { StoreView } from '../../store/view.ts';
import { derivedPathsOf } from './lasting-volumes.ts';

/* Finds the data that only the containers of a service have, and that a change would leave behind. */

/** The first release whose nodes adopt anonymous volumes. */
const ADOPTING_RELEASE = '0.7.0';

interface Holder {
  readonly task: Task;
  readonly node: Node;
}

function holdersOf(view: StoreView, service: Service): Holder[] {
  return stateOf(view, service).slots.flatMap((slot) => {
    const task = holderOf(view, newestOf(slot));
    const node = task?.nodeId && view.nodes.get(task.nodeId);
    return task && node ? { task, node } : [];
  });
}

/** Returns why the data of a service's anonymous volume cannot pass to the volume that a spec has at its path. */
export function whyNotAdopted(
  view: StoreView,
  service: Service,
  spec: ServiceSpec,
  path: string,
): string | undefined {
  if (!derivedPathsOf(spec).includes(path)) return 'the new spec has another mount there, or none';
  const suits = serviceCheckOf(view, service, spec.task);
  const revision = { serviceId: service.id, serviceName: spec.name, task: spec.task };
  const reasonOf = ({ task, node }: Holder): string | undefined => {
    const name = nodeNameOf(view.nodes, node.id);
    const { source } = namedMountsOf(revision, task.slot).find(({ target }) => target === path) ?? {};
    if (source && isOlderVolume(view, service, source))
      return `volume ${source} of an earlier service takes its place`;
    if (!suits(node)) return `the new placement excludes ${name}`;
    return isOlderEngine(node.description?.engine.version ?? '', ADOPTING_RELEASE)
      ? `${name} does not run Shoal ${ADOPTING_RELEASE} yet`
      : undefined;
  };
  return holdersOf(view, service).map(reasonOf).find(Boolean);
}

/** Describes the changes to bound files that a new spec discards; without a spec, those that the service's removal does. */
export function lostWrites(view: StoreView, service: Service, spec?: ServiceSpec): string[] {
  const files = writableFilesOf(service.spec);
  const holders = files.length === 0 ? [] : holdersOf(view, service);
  const writers = holders.filter(({ task }) => task.status.hasWrittenFiles);
  if (writers.length === 0) return [];
  const cause = spec ? causeOfLoss(view, service, spec, writers) : 'the service is removed';
  if (cause === undefined) return [];
  return [
    `a task has changed the bound file ${files.join(' or ')}, and that is lost, because ${cause}. To keep it, first copy it into the project with "shoal cp"`,
  ];
}

/** Throws FAILED_PRECONDITION if a new number of replicas would discard changes to bound files. */
export function refuseLostWrites(view: StoreView, service: Service, spec: ServiceSpec): void {
  const [loss] = lostWrites(view, service, spec);
  if (loss !== undefined)
    throw refused(`service ${spec.name}: ${loss}, and deploy. "shoal stop ${spec.name}" keeps the file`);
}

function causeOfLoss(
  view: StoreView,
  service: Service,
  spec: ServiceSpec,
  writers: readonly Holder[],
): string | undefined {
  const gone = writableFilesOf(service.spec).filter((path) => !writableFilesOf(spec).includes(path));
  if (gone.length > 0) return `${gone.join(', ')} is no longer a writable copy`;
  const { mode } = withAllowedScale(spec, service.spec).spec;
  if (mode.kind === 'replicated' && mode.replicas < writers.length) return 'its replica is removed';
  const suits = serviceCheckOf(view, service, spec.task);
  const left = writers.find(({ node }) => !suits(node));
  return left && `the new placement excludes ${nodeNameOf(view.nodes, left.node.id)}`;
}
