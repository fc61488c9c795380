import { memoize } from '#proto/base/memoize.ts';
import { HIDDEN_CAUSE } from '#proto/types/access/shown-labels.ts';
import { withoutNamesInConditions } from '#proto/types/conditions.ts';
import type { Deployment } from '#proto/types/deployment.ts';
import type { Cluster, Revision, SecretOrConfig, Service } from '#proto/types/objects.ts';
import { withoutExportHeaders } from '#proto/types/settings/export.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';
import type { RestoreTest } from '#proto/types/volumes/restore-test.ts';
import type { Volume } from '#proto/types/volumes/volume.ts';
import { redactedFailure, redactedResult, redactedUpdate, withHiddenError } from './redacted-errors.ts';
import { hiddenText, marksOf, redactedLabels, redactedSpec, redactedTaskSpec } from './redacted-specs.ts';

export const redactedNode = once(withoutNamesInConditions);

/** Returns the functions that turn rows into what a viewer sees. Those `…WithLog` keep the output of tasks, for log-viewers. */
export function redactionsOf(cluster: Cluster | undefined): Redactions {
  return redactionsWith(cluster?.joinSecrets ?? NO_CLUSTER);
}

export type Redactions = ReturnType<typeof newRedactions>;

const NO_CLUSTER = { worker: '', manager: '' };

/** All managers know this secret, so they give a value the same mark. */
const redactionsWith = memoize(new WeakMap<Cluster['joinSecrets'], Redactions>(), ({ manager }) =>
  newRedactions(manager),
);

function newRedactions(key: string) {
  const deploymentWithLog = once((row: Deployment) => deploymentOf(key, row));
  const restoreTestWithLog = once((row: RestoreTest) => restoreTestOf(key, row));
  return {
    service: once((row: Service) => serviceOf(key, row)),
    revision: once((row: Revision) => revisionOf(key, row)),
    volume: once((row: Volume) => volumeOf(key, row)),
    config: once(
      (row: SecretOrConfig): SecretOrConfig => ({ ...row, spec: { ...row.spec, data: new Uint8Array() } }),
    ),
    deploymentWithLog,
    deployment: once((row: Deployment): Deployment => {
      const { status, ...rest } = deploymentWithLog(row);
      const failure = status.failure && { failure: { ...status.failure, logLines: [] } };
      return { ...rest, status: { ...status, ...failure } };
    }),
    restoreTestWithLog,
    restoreTest: once((row: RestoreTest): RestoreTest => {
      const { last, lastCopy, ...rest } = restoreTestWithLog(row);
      const copy = lastCopy && { lastCopy: { ...lastCopy, logLines: [] } };
      return { ...rest, ...(last && { last: { ...last, logLines: [] } }), ...copy };
    }),
  };
}

/** Rows are frozen, so each is redacted once for all requests. */
function once<Row extends object>(redact: (row: Row) => Row): (row: Row) => Row {
  return memoize(new WeakMap<Row, Row>(), redact);
}

function specOf(key: string, spec: ServiceSpec): ServiceSpec {
  return redactedSpec(spec, marksOf(key, `service ${spec.name}`));
}

function serviceOf(key: string, row: Service): Service {
  const { spec, previousSpec, update, schedule } = row;
  return {
    ...row,
    spec: specOf(key, spec),
    ...(previousSpec && { previousSpec: specOf(key, previousSpec) }),
    ...(update && { update: redactedUpdate(update) }),
    ...(schedule && { schedule: { ...schedule, runs: schedule.runs.map(withHiddenError) } }),
  };
}

function revisionOf(key: string, row: Revision): Revision {
  const mark = marksOf(key, `service ${row.serviceName}`);
  return {
    ...row,
    ...redactedResult(row),
    task: redactedTaskSpec(row.task, mark),
    ...(row.serviceLabels && { serviceLabels: redactedLabels(row.serviceLabels, mark) }),
  };
}

function deploymentOf(key: string, row: Deployment): Deployment {
  const { spec, status } = row;
  const changed = status.changed.map((each) =>
    each.before ? { ...each, before: specOf(key, each.before) } : each,
  );
  return {
    ...row,
    spec: { ...spec, services: spec.services.map((each) => specOf(key, each)) },
    status: {
      ...status,
      changed,
      ...(status.failure && { failure: redactedFailure(status.failure) }),
      ...(status.goingBackError !== undefined && { goingBackError: HIDDEN_CAUSE }),
    },
  };
}

function volumeOf(key: string, row: Volume): Volume {
  const mark = marksOf(key, `volume ${row.id}`);
  const { labels, sharedLabels, copies, operation, outcomes } = row;
  return {
    ...row,
    ...(labels && { labels: redactedLabels(labels, mark) }),
    ...(sharedLabels && { sharedLabels: redactedLabels(sharedLabels, mark) }),
    copies: copies.map((copy) =>
      copy.folder?.labels
        ? { ...copy, folder: { ...copy.folder, labels: redactedLabels(copy.folder.labels, mark) } }
        : copy,
    ),
    ...(operation?.status && { operation: { ...operation, status: withHiddenError(operation.status) } }),
    outcomes: outcomes.map(withHiddenError),
  };
}

function restoreTestOf(key: string, row: RestoreTest): RestoreTest {
  const mark = marksOf(key, `stack ${row.id}`);
  const { run, last, lastCopy } = row;
  const checks = run?.checks.map((check) => ({ ...check, command: hiddenText(check.command, mark) })) ?? [];
  return {
    ...row,
    ...(run && { run: { ...run, checks } }),
    ...(last && { last: withHiddenError(last) }),
    ...(lastCopy && { lastCopy: withHiddenError(lastCopy) }),
  };
}

/** Returns the cluster without what lets a node join it, sign certificates or unlock a manager. */
export function withoutKeys({ unlockKey: _key, rootRotation: _rotation, ...cluster }: Cluster): Cluster {
  const { key: _rootKey, ...rootCa } = cluster.rootCa;
  return { ...withoutExportHeaders(cluster), rootCa, joinSecrets: { worker: '', manager: '' } };
}
