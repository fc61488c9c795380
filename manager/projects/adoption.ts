import { invalid, ShoalError } from '#proto/base/errors.ts';
import { projectOfName, stacksAbove } from '#proto/types/access/owners.ts';
import { type OwnedKind, ownerKey } from '#proto/types/access/project.ts';
import { DEFAULT_PROJECT } from '#proto/types/access/rights.ts';
import { checkStackName } from '#proto/types/stacks.ts';
import { findNetwork, findSecretOrConfig, findService } from '../control/lookup.ts';
import { versionOf } from '../orchestrator/secret-versions.ts';
import { stackOf } from '../orchestrator/stacks.ts';
import type { Change } from '../store/changes.ts';
import type { Draft, StoreView } from '../store/view.ts';
import { nestedStackOf, ownedNames, putOwner, ROW_KINDS, type RowKind, specsIn, stacksIn } from './names.ts';
import { VOLUME_NAME, volumeNamesOf } from './volume-names.ts';

/** The objects that an administrator gives to a project, by name. Stacks and volumes need not exist. */
export type Adopted = { readonly [Kind in OwnedKind as `${Kind}s`]?: readonly string[] };

/** Returns the changes that move objects to a project, and applies them to the draft. */
export function adopt(draft: Draft, project: string, adopted: Adopted): Change[] {
  const changes: Change[] = [];
  const apply = (some: readonly Change[]): void => {
    draft.apply(...some);
    changes.push(...some);
  };
  const { stacks = [], volumes = [] } = adopted;
  for (const stack of stacks) apply(stackMove(draft, stack, project));
  for (const stack of stacks) refuseNested(draft, stack, project);
  for (const name of volumes) apply([volumeMove(draft, name, project)]);
  for (const kind of ROW_KINDS)
    for (const ref of adopted[`${kind}s`] ?? []) apply(rowMove(draft, kind, ref, project));
  return changes;
}

function move(kind: OwnedKind, nameOrId: string, project: string): Change {
  return project === DEFAULT_PROJECT ? release(kind, nameOrId) : putOwner(kind, nameOrId, project);
}

function release(kind: OwnedKind, nameOrId: string): Change {
  return { kind: 'delete', table: 'owner', id: ownerKey(kind, nameOrId) };
}

/** A stack takes its objects along, the volumes that begin with its name, and those that its file declares. */
function stackMove(view: StoreView, stack: string, project: string): Change[] {
  checkStackName(stack);
  const rows = ROW_KINDS.flatMap((kind) =>
    [...view[`${kind}s`].all()].filter((row) => stackOf(row) === stack).map(({ id }) => release(kind, id)),
  );
  const former = projectOfName(view, 'stack', stack);
  const declared = declaredVolumesOf(view, stack).filter(
    (name) =>
      !name.startsWith(`${stack}_`) &&
      projectOfName(view, 'volume', name) === former &&
      !isOfOtherStack(view, name, project),
  );
  return [
    move('stack', stack, project),
    ...rows,
    ...ownedNames(view, 'volume', `${stack}_`).map(([name]) => release('volume', name)),
    ...declared.map((name) => move('volume', name, project)),
  ];
}

/** Clients give the stack's label to the volumes that are not external. A deployer can write it on any mount of its project. */
function declaredVolumesOf(view: StoreView, stack: string): string[] {
  return specsIn(view)
    .filter(({ spec }) => stackOf({ spec }) === stack)
    .flatMap(({ spec }) => {
      const mounts = (spec.task.container.mounts ?? []).filter(
        ({ volume }) => stackOf({ spec: volume ?? {} }) === stack,
      );
      return volumeNamesOf({ ...spec, task: { container: { ...spec.task.container, mounts } } });
    })
    .flatMap(({ text, isPrefix }) => (isPrefix ? [] : text));
}

function refuseNested(view: StoreView, stack: string, project: string): void {
  const stacks = stacksIn(view);
  const nested = nestedStackOf(stacks, stack, project);
  if (nested === undefined) return;
  throw new ShoalError(
    'CONFLICT',
    `the objects of stack ${stack} could have the same names as those of stack ${nested} of project ${stacks.get(nested)}: move both stacks together`,
  );
}

function isOfOtherStack({ owners }: StoreView, name: string, project: string): boolean {
  return stacksAbove(name).some(
    (stack) => (owners.get(ownerKey('stack', stack))?.project ?? project) !== project,
  );
}

function volumeMove(view: StoreView, name: string, project: string): Change {
  if (!VOLUME_NAME.test(name))
    throw invalid(
      `invalid volume name ${JSON.stringify(name.slice(0, 100))}: expected 2 to 200 characters of [a-zA-Z0-9][a-zA-Z0-9_.-], without .aside-N at the end`,
    );
  if (isOfOtherStack(view, name, project))
    throw invalid(`volume ${name} begins with the name of a stack of another project: move that stack`);
  return move('volume', name, project);
}

/** A secret or config takes its earlier versions along. */
function rowMove(view: StoreView, kind: RowKind, ref: string, project: string): Change[] {
  const isFile = kind === 'secret' || kind === 'config';
  const row = isFile
    ? findSecretOrConfig(view, kind, ref)
    : (kind === 'service' ? findService : findNetwork)(view, ref);
  const stack = stackOf(row);
  if (stack !== undefined)
    throw invalid(`${kind} ${row.spec.name} belongs to stack ${stack}: move it with --stack ${stack}`);
  const versions = isFile
    ? [...view[`${kind}s`].all()].filter(({ spec }) => versionOf(spec) === row.spec.name)
    : [];
  return [row, ...versions].map(({ id }) => move(kind, id, project));
}
