import { AUTOMATIC } from '#proto/types/access/audit.ts';
import type { SecretOrConfigId } from '#proto/types/ids.ts';
import type { Revision, SecretOrConfig, Service, UpdateStatus } from '#proto/types/objects.ts';
import { isJob, secretsAndConfigsOf } from '#proto/types/specs.ts';
import { hasFailed, type Verdict } from '#proto/types/verdict.ts';
import type { Change } from '../store/changes.ts';
import type { StoreView } from '../store/view.ts';
import type { Controller } from './controller.ts';
import { servicesInScope, stateOf } from './in-scope.ts';
import { indivisible } from './plans.ts';
import { desiredOf } from './rollout/readiness.ts';
import { roomMarkOf } from './rollout/room.ts';
import { currentVerdictOf, stoppingVerdictOf, verdictChange } from './rollout/verdicts.ts';
import {
  asCurrentVersion,
  asOtherVersion,
  asRevoked,
  putSecretOrConfig,
  REPLACES,
  REVOKED,
  type SecretOrConfigKind,
  secretAndConfigIdsOf,
  versionOf,
  withoutLabel,
  withReferences,
} from './secret-versions.ts';
import { stackOf } from './stacks.ts';
import { hasFinished } from './stops.ts';

/** A rotation whose services have no verdict yet. */
interface Trial {
  readonly view: StoreView;
  readonly kind: SecretOrConfigKind;
  readonly current: SecretOrConfig;
  /** The id of the version that gets the name back if the rotation fails. */
  readonly previousId: SecretOrConfigId;
}

/** Ends the rotations of secrets and configs: if the update of one service fails, all services get the previous version again. */
export const rotationController: Controller = {
  name: 'rotations',
  plan(view, { scope, nowMs }) {
    const ids = servicesInScope(view, scope)
      .flatMap(({ spec, previousSpec }) => (previousSpec ? [spec, previousSpec] : [spec]))
      .flatMap(({ task }) => secretAndConfigIdsOf(task));
    for (const id of new Set(ids)) {
      const trial = trialOf(view, id);
      const changes = trial ? changesOf(trial, nowMs) : [];
      // Two rotations may concern one service, whose spec can change only once in a transaction.
      if (changes.length > 0) return indivisible(changes);
    }
    return { changes: [] };
  },
};

function trialOf(view: StoreView, id: SecretOrConfigId): Trial | undefined {
  const kind = view.secrets.get(id) ? 'secret' : 'config';
  const current = view[`${kind}s`].get(id);
  const previousId = current?.spec.labels?.[REPLACES] as SecretOrConfigId | undefined;
  return current && previousId ? { view, kind, current, previousId } : undefined;
}

function changesOf(trial: Trial, nowMs: number): Change[] {
  const { view, kind, current, previousId } = trial;
  const updated = [...view.services.all()].filter((each) => !each.pendingDelete && revisionOf(trial, each));
  if (updated.some(({ specVersion }) => specVersion > view.version)) return [];
  const previous = view[`${kind}s`].get(previousId);
  // A deployment that has begun since counts on the new version, and judges its services itself.
  const isTakenOver = [current, ...updated].some(
    (each) => view.deployments.unfinishedOf(stackOf(each) ?? '').length > 0,
  );
  if (isTakenOver || previous === undefined || versionOf(previous.spec) !== current.spec.name)
    return confirmed(trial);
  const verdicts = updated.map((service) => verdictOf(trial, service));
  if (verdicts.some(hasFailed)) return undone(trial, previous, nowMs);
  return verdicts.includes(undefined) ? [] : confirmed(trial);
}

/** Returns the revision that the rotation has written, in the transaction that created its version. */
function revisionOf({ view, current }: Trial, { id }: Service): Revision | undefined {
  return view
    .revisionsOf(id)
    .find(
      (row) => row.createdAtMs === current.createdAtMs && secretAndConfigIdsOf(row.task).includes(current.id),
    );
}

/** A service without tasks, or one that a user has changed since, says nothing against the new version. */
function verdictOf(trial: Trial, service: Service): Verdict | undefined {
  const { view } = trial;
  const { specVersion = 0, verdict } = revisionOf(trial, service) ?? {};
  const state = stateOf(view, service);
  const neutral: Verdict = { result: 'succeeded', slots: 0 };
  if (isJob(service.spec.mode) || service.asleep || desiredOf(service.spec, state) === 0) return neutral;
  if (state.isSameTask(specVersion)) return currentVerdictOf(view, service);
  const last = uses(service, trial.current) ? verdict : stoppingVerdictOf(view, service);
  return last?.result === 'rolled-back' ? last : neutral;
}

function uses({ spec }: Service, { id }: SecretOrConfig): boolean {
  return secretAndConfigIdsOf(spec.task).includes(id);
}

/** Returns the versions that this rotation has revoked. */
function revokedBy({ view, kind, current, previousId }: Trial): SecretOrConfig[] {
  return [...view[`${kind}s`].all()].filter(
    ({ spec }) => versionOf(spec) === current.spec.name && spec.labels?.[REVOKED] === previousId,
  );
}

function confirmed(trial: Trial): Change[] {
  const { kind, current } = trial;
  return [
    putSecretOrConfig(kind, current.id, withoutLabel(current.spec, REPLACES)),
    ...revokedBy(trial).map(({ id, spec }) => putSecretOrConfig(kind, id, asRevoked(spec))),
  ];
}

/** The failed version stays while tasks use it, and is revoked, so that no rollback restores it. */
function undone(trial: Trial, previous: SecretOrConfig, nowMs: number): Change[] {
  const { view, kind, current } = trial;
  const isTaken = (name: string): boolean => view[`${kind}s`].byName(name) !== undefined;
  const others = revokedBy(trial).filter(({ id }) => id !== previous.id);
  return [
    putSecretOrConfig(
      kind,
      current.id,
      asRevoked(asOtherVersion(withoutLabel(current.spec, REPLACES), isTaken)),
    ),
    putSecretOrConfig(kind, previous.id, asCurrentVersion(withoutLabel(previous.spec, REVOKED))),
    ...others.map(({ id, spec }) => putSecretOrConfig(kind, id, withoutLabel(spec, REVOKED))),
    ...[...view.services.all()]
      .filter((service) => !service.pendingDelete && uses(service, current))
      .flatMap((service) => restored(trial, service, nowMs)),
  ];
}

function restored(trial: Trial, service: Service, nowMs: number): Change[] {
  const { view, kind, current } = trial;
  const { id, specVersion } = service;
  const spec = withReferences(service.spec, (each) =>
    each.id === current.id ? earlierIdOf(trial, service, each.name) : each.id,
  );
  const put: Change = { kind: 'putService', service: { id, spec } };
  if (isJob(spec.mode)) return [put];
  const state = stateOf(view, service);
  const { verdict, deployment } = view.revision(id, specVersion) ?? {};
  const update: UpdateStatus = {
    state: 'rollback_started',
    startedAtMs: nowMs,
    message: `the rotation of ${kind} ${current.spec.name} was undone`,
    targetVersion: 0,
    ...(spec.rollback?.order === undefined && spec.update?.order === 'start-first' && { startsFirst: true }),
    ...roomMarkOf(state, spec),
  };
  const notes = {
    ...(deployment !== undefined && { deployment }),
    ...(hasFinished(state) && { withoutRun: true }),
  };
  return [
    ...(verdict && hasFailed(verdict) ? [verdictChange(service, { ...verdict, result: 'rolled-back' })] : []),
    put,
    { kind: 'annotateSpec', serviceId: id, update, author: AUTOMATIC, ...notes },
  ];
}

/** After a partial deployment, a service had an older version than the others. */
function earlierIdOf(trial: Trial, { previousSpec }: Service, name: string): SecretOrConfigId {
  const own =
    previousSpec && secretsAndConfigsOf(previousSpec.task.container).find((each) => each.name === name);
  return revokedBy(trial).find(({ id }) => id === own?.id)?.id ?? trial.previousId;
}
