import type { Deployment } from '#proto/types/deployment.ts';
import type { SecretOrConfigId } from '#proto/types/ids.ts';
import type { SecretOrConfig, Stored } from '#proto/types/objects.ts';
import { type LabelMap, networkIdsOf, type ServiceSpec } from '#proto/types/specs.ts';
import { STACK_LABEL } from '#proto/types/stacks.ts';
import { standaloneAttachments } from '../../orchestrator/attachments.ts';
import { networkRemoval } from '../../orchestrator/network-tasks.ts';
import { idsNamedByLabels } from '../../orchestrator/routes/files.ts';
import {
  asCurrentVersion,
  asOtherVersion,
  idsForRollbacks,
  idsInUse,
  newestVersions,
  putSecretOrConfig,
  type SecretOrConfigKind,
  secretAndConfigIdsOf,
  versionOf,
} from '../../orchestrator/secret-versions.ts';
import { whyBackupsNeed } from '../../orchestrator/volumes/backup-secrets.ts';
import type { Change } from '../../store/changes.ts';
import type { StoreView } from '../../store/view.ts';

/* Decides what happens to the networks, secrets and configs of a stack when a deployment ends. */

export interface Ending {
  readonly succeeded: boolean;
  /** The deployments whose secrets and configs must stay. */
  readonly kept: readonly Deployment[];
}

const KINDS = ['secret', 'config'] as const;

/**
 * Returns the changes for the end of a deployment, whose services are final in `view`. After a success, its versions take over
 * their names, and objects that have left the stack go. After a failure, the objects that were created for it go.
 */
export function settleObjects(
  view: StoreView,
  deployment: Deployment,
  { succeeded, kept }: Ending,
): Change[] {
  const others = kept.filter(({ id }) => id !== deployment.id);
  return succeeded ? afterSuccess(view, deployment, others) : afterFailure(view, deployment, others);
}

function afterSuccess(view: StoreView, deployment: Deployment, others: readonly Deployment[]): Change[] {
  const unfinished = others.filter(({ status }) => status.result === undefined);
  const wanted = [deployment, ...unfinished];
  const needed = idsInUse(view, [deployment, ...others]).union(idsForRollbacks(view));
  const named = new Set([
    ...wanted.flatMap(({ spec }) => [...spec.secrets, ...spec.configs]),
    ...presentSpecs(view).flatMap(({ task }) => secretAndConfigIdsOf(task)),
    ...idsNamedByLabels(view),
  ]);
  return [
    ...KINDS.flatMap((kind) => settleVersions(view, kind, deployment, { needed, named })),
    // A rollback creates networks again, so finished deployments keep none.
    ...(deployment.spec.keepsOthers ? [] : networkRemovals(view, deployment.stack, wanted, () => true)),
  ];
}

interface Uses {
  /** These stay, although perhaps as `NAME.N`. */
  readonly needed: ReadonlySet<SecretOrConfigId>;
  /** These keep their names, unless another version takes over. */
  readonly named: ReadonlySet<SecretOrConfigId>;
}

function settleVersions(
  view: StoreView,
  kind: SecretOrConfigKind,
  { stack, spec }: Deployment,
  uses: Uses,
): Change[] {
  const table = view[`${kind}s`];
  const own = ofStack(table.all(), stack);
  const wanted = own.filter(({ id }) => spec[`${kind}s`].includes(id));
  const promoted = newestVersions(wanted).filter((each) => mayTakeOver(view, kind, each));
  const names = new Set(promoted.map((each) => versionOf(each.spec)));
  const hasLeft = (object: SecretOrConfig): boolean =>
    !spec.keepsOthers && !uses.named.has(object.id) && !isForBackups(view, kind, object);
  const given = new Set<string>();
  const isTaken = (name: string): boolean => given.has(name) || table.byName(name) !== undefined;
  const leaving = own.flatMap((object): Change[] => {
    const isCurrent = versionOf(object.spec) === undefined;
    if (isCurrent && !names.has(object.spec.name) && !hasLeft(object)) return [];
    if (!uses.needed.has(object.id)) return [{ kind: 'delete', table: kind, id: object.id }];
    if (!isCurrent) return [];
    const renamed = asOtherVersion(object.spec, isTaken);
    given.add(renamed.name);
    return [putSecretOrConfig(kind, object.id, renamed)];
  });
  return [
    ...leaving,
    ...promoted.map((each) => putSecretOrConfig(kind, each.id, asCurrentVersion(each.spec))),
  ];
}

/** Whether an object is a version whose name is free, or belongs to the current version in the same stack. */
function mayTakeOver(view: StoreView, kind: SecretOrConfigKind, { spec }: SecretOrConfig): boolean {
  const name = versionOf(spec);
  if (name === undefined) return false;
  const holder = view[`${kind}s`].byName(name)?.spec;
  if (holder === undefined) return true;
  return versionOf(holder) === undefined && holder.labels?.[STACK_LABEL] === spec.labels?.[STACK_LABEL];
}

function isForBackups(view: StoreView, kind: SecretOrConfigKind, object: SecretOrConfig): boolean {
  return kind === 'secret' && whyBackupsNeed(view, object) !== undefined;
}

function afterFailure(view: StoreView, deployment: Deployment, others: readonly Deployment[]): Change[] {
  const { stack } = deployment;
  const ended = view.deployments.byStack(stack).filter(({ status }) => status.result !== undefined);
  // Earlier deployments without success have left the objects that this one needed.
  const failed = ended.slice(ended.findLastIndex(({ status }) => status.result === 'succeeded') + 1);
  // Objects are created in the transaction that stores their deployment.
  const times = new Set([deployment, ...failed].map(({ createdAtMs }) => createdAtMs));
  const isNew = ({ createdAtMs }: Stored): boolean => times.has(createdAtMs);
  const needed = idsInUse(view, others).union(new Set(idsNamedByLabels(view)));
  const unneeded = KINDS.flatMap((kind) =>
    ofStack(view[`${kind}s`].all(), stack)
      .filter((object) => isNew(object) && !needed.has(object.id) && !isForBackups(view, kind, object))
      .map(({ id }): Change => ({ kind: 'delete', table: kind, id })),
  );
  return [...unneeded, ...networkRemovals(view, stack, others, isNew)];
}

/** Removes the chosen networks of a stack that no service, container or deployment in `kept` uses. */
function networkRemovals(
  view: StoreView,
  stack: string,
  kept: readonly Deployment[],
  isChosen: (network: Stored) => boolean,
): Change[] {
  const specs = [...presentSpecs(view), ...kept.flatMap(({ spec }) => spec.services)];
  const used = new Set([
    ...specs.flatMap(({ task }) => networkIdsOf(task)),
    ...kept.flatMap(({ spec }) => spec.networks),
    ...standaloneAttachments(view).map(({ networkId }) => networkId),
  ]);
  return ofStack(view.networks.all(), stack)
    .filter((network) => !network.pendingDelete && !used.has(network.id) && isChosen(network))
    .map((network) => networkRemoval(view, network));
}

function presentSpecs({ services }: StoreView): ServiceSpec[] {
  return [...services.all()].filter(({ pendingDelete }) => !pendingDelete).map(({ spec }) => spec);
}

function ofStack<Row extends { readonly spec: { readonly labels?: LabelMap } }>(
  rows: Iterable<Row>,
  stack: string,
): Row[] {
  return [...rows].filter(({ spec }) => spec.labels?.[STACK_LABEL] === stack);
}
