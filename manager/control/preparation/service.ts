import { invalid, refused } from '#proto/base/errors.ts';
import { Findings, formatProblem } from '#proto/text/deployment-problems.ts';
import { acceptsByLabel } from '#proto/types/dangers.ts';
import type { Service } from '#proto/types/objects.ts';
import { PLACE_SETTINGS } from '#proto/types/settings/place-table.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';
import { hostFoldersText, tieConstraintOf, tiedNodeOf } from '#proto/types/volumes/host-folders.ts';
import { stackOf } from '../../orchestrator/stacks.ts';
import { hasStarted } from '../../orchestrator/volumes/adoption.ts';
import { FREEING_LABEL } from '../../orchestrator/volumes/host-folders.ts';
import { commonMountsOf, isFollowable } from '../../orchestrator/volumes/spec-groups.ts';
import { changesTasks } from '../../orchestrator/wanted-spec.ts';
import type { Store, StoreView } from '../../store/view.ts';
import type { PinModules } from '../image-pin.ts';
import { SECOND_WRITER_WAY } from '../volume-checks.ts';
import { foreignWriters, lostMounts } from './data-dangers.ts';
import { withImageVolumes } from './image-volumes.ts';
import { derivedPathsOf, scratchMountOption } from './lasting-volumes.ts';
import { checkNodePorts } from './node-ports.ts';
import { leftFolders, placeLines } from './places/lines.ts';
import { withPlaces } from './places/prepare.ts';
import { isTie } from './places/shared-volumes.ts';
import { mayBeTied } from './places/ties.ts';
import type { SpecsRequest } from './request.ts';
import { prepareStarts } from './starts.ts';

/*
 * Prepares the spec of one service as a deployment prepares all of a stack. A client sends either the spec of its file, or the
 * stored one with a change. Both give the stored spec again if nothing has changed.
 */

const { label: NODE_LABEL } = PLACE_SETTINGS.hostFolderNode;

/** Returns the request with what the nodes know. `authorise` throws if the caller may not write the spec. */
export type Surveyor = (request: SpecsRequest, authorise: () => void) => Promise<SpecsRequest>;

interface Opts {
  readonly readsImages: boolean;
  /** The request is known to be no part of a `docker stack deploy`. */
  readonly isAlone?: boolean;
  readonly survey?: Surveyor;
  readonly authorise: () => void;
  readonly signal?: AbortSignal;
}

export interface PreparedService {
  readonly spec: ServiceSpec;
  readonly warnings: readonly string[];
}

/** Throws INVALID_ARGUMENT if the spec conflicts with a node, and FAILED_PRECONDITION for a danger. */
export async function prepareService(
  given: ServiceSpec,
  before: Service | undefined,
  opts: Opts,
  modules: PinModules & { readonly store: Pick<Store, 'view'> },
): Promise<PreparedService> {
  const { store } = modules;
  const { signal = new AbortController().signal } = opts;
  const wanted = withoutTie(given, before?.spec);
  let request: SpecsRequest = {
    ...{ stack: stackOf({ spec: wanted }) ?? '', services: [wanted], settings: { keepsOthers: true } },
    ...{ isLiteral: true, unbuilt: [], problems: [], warnings: [] },
  };
  if (opts.readsImages && (before === undefined || changesTasks(before, wanted)))
    request = await withImageVolumes(store.view(), request, modules, signal);
  request = (await opts.survey?.(request, opts.authorise)) ?? request;
  const view = store.view();
  const { spec, warnings } = prepared(view, request, wanted);
  refuseDataDangers(view, request.stack, before, spec, opts);
  return {
    spec: withOwnPlacement(spec, given, wanted),
    warnings: [
      ...warnings,
      ...(before && opts.isAlone ? restorationNotes(before.spec, given, spec) : []),
      ...placeNotes(view, request.stack, before?.spec, spec),
    ],
  };
}

function prepared(view: StoreView, request: SpecsRequest, wanted: ServiceSpec): PreparedService {
  const { name } = wanted;
  const findings = new Findings();
  const draft = { view, stack: request.stack, findings };
  const { services, dangers } = prepareStarts(draft, request, [wanted]);
  const others = wanted.task.container.mounts?.length ? [...view.services.all()] : [];
  const staying = others.filter(({ spec, pendingDelete }) => spec.name !== name && !pendingDelete);
  const [spec = wanted] = withPlaces(draft, services, staying, request);
  checkNodePorts(draft, request);
  // The client changes one service at a time, so the constraints of the others may be about to change.
  const { passing = [], lasting = [] } = Object.groupBy(findings.problems, ({ Key }) =>
    Key === 'deploy.placement.constraints' ? 'passing' : 'lasting',
  );
  if (lasting.length > 0) throw invalid(lasting.map(formatProblem).join('\n'));
  const [loss] = dangers.filter(({ Accept }) => Accept);
  if (loss !== undefined) throw refused(`service ${name}: ${loss.Message}`);
  const present = view.services.byName(name)?.spec;
  const isNamed = derivedPathsOf(spec).some((path) => !derivedPathsOf(present).includes(path));
  // Unlike a plan, a reply has no place for notes about what stays as it is.
  const shown = [...request.warnings, ...findings.warnings].filter(
    ({ Level }) => Level !== 'detail' && (Level !== 'note' || isNamed),
  );
  return { spec, warnings: [...shown, ...passing].map(({ Message }) => `service ${name}: ${Message}`) };
}

/** Docker's clients cannot accept a danger, so each refusal names another way. */
function refuseDataDangers(
  view: StoreView,
  stack: string,
  before: Service | undefined,
  spec: ServiceSpec,
  { isAlone }: Opts,
): void {
  const refuse = ([danger]: readonly string[], way: string): void => {
    if (danger !== undefined) throw refused(`service ${spec.name}: ${danger}. If you mean it, ${way}`);
  };
  if (stack !== '' && !acceptsByLabel(spec, 'second-writer'))
    refuse(foreignWriters(view, stack, spec), SECOND_WRITER_WAY);
  if (before === undefined || !view.tasks.lazyByService(before.id).some(hasStarted)) return;
  if (mayBeTied(spec))
    refuse(
      leftFolders(view, before.spec, spec),
      `copy the directory, and give the service the label ${FREEING_LABEL} until it has moved`,
    );
  // To change a mount is what `--mount-rm` is for, but a side effect of a stack's file.
  if (stack !== '' && !isAlone)
    refuse(
      lostMounts(view, stack, before.spec, spec).flatMap(({ Accept, Message }) => (Accept ? Message : [])),
      'first make this change with "docker service update", with --mount-rm or --mount-add',
    );
}

/** Returns the spec without the tie that its client has read from the stored spec. The tie of another service stays as a constraint. */
function withoutTie(spec: ServiceSpec, before: ServiceSpec | undefined): ServiceSpec {
  const { [NODE_LABEL]: nodeId, ...labels } = spec.labels ?? {};
  const { placement } = spec.task;
  if (nodeId === undefined) return spec;
  if (before === undefined || placement?.constraints === undefined) return { ...spec, labels };
  const constraints = placement.constraints.filter((text) => !isTie(before, text));
  return { ...spec, labels, task: { ...spec.task, placement: { ...placement, constraints } } };
}

/**
 * Keeps the client's order of constraints. If its own constraint is that of the tie, the service gets no tie, whose end would
 * remove that constraint.
 */
function withOwnPlacement(spec: ServiceSpec, given: ServiceSpec, wanted: ServiceSpec): ServiceSpec {
  const nodeId = tiedNodeOf(spec);
  const { placement } = given.task;
  if (nodeId === undefined || !placement?.constraints?.includes(tieConstraintOf(nodeId))) return spec;
  if (!wanted.task.placement?.constraints?.includes(tieConstraintOf(nodeId)))
    return { ...spec, task: { ...spec.task, placement } };
  return withoutTie(spec, undefined);
}

/** Tells a user who has removed a mount or a constraint of the preparation why it is back. */
function restorationNotes(before: ServiceSpec, given: ServiceSpec, spec: ServiceSpec): string[] {
  const paths = derivedPathsOf(before).filter(
    (path) => derivedPathsOf(spec).includes(path) && !derivedPathsOf(given).includes(path),
  );
  const isTiedAgain = tiedNodeOf(before) && tiedNodeOf(spec) === tiedNodeOf(before) && !tiedNodeOf(given);
  return [
    ...paths.map(
      (path) =>
        `service ${spec.name} keeps its volume at ${path}. To start each task with an empty one, add ${scratchMountOption(path)}`,
    ),
    ...(isTiedAgain
      ? [
          `service ${spec.name} stays tied to the node of its ${hostFoldersText(spec)}. To free it, add the label ${FREEING_LABEL}`,
        ]
      : []),
  ];
}

/** Tells what is new about the nodes to which its data keeps a service. */
function placeNotes(
  view: StoreView,
  stack: string,
  before: ServiceSpec | undefined,
  spec: ServiceSpec,
): string[] {
  const linesOf = (each: ServiceSpec | undefined): string[] => {
    const mayShare =
      each?.mode.kind === 'replicated' && commonMountsOf(each).some((mount) => isFollowable(view, mount));
    return each && (mayShare || tiedNodeOf(each)) ? placeLines(view, stack, [each], [{ spec: each }]) : [];
  };
  const known = linesOf(before);
  return linesOf(spec).filter((line) => !known.includes(line));
}
