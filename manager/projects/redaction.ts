import { memoize } from '#proto/base/memoize.ts';
import { withoutNamesInConditions } from '#proto/types/conditions.ts';
import type { Deployment } from '#proto/types/deployment.ts';
import type { Cluster, Revision, SecretOrConfig, Service } from '#proto/types/objects.ts';
import { withoutExportHeaders } from '#proto/types/settings/export.ts';
import { HOOK_LABELS, HOOKS } from '#proto/types/settings/task-table.ts';
import type { LabelMap, TaskSpec } from '#proto/types/specs.ts';

/** Rows as a viewer sees them. */
export const REDACTED = {
  node: once(withoutNamesInConditions),
  service: once((row: Service): Service => {
    const { spec, previousSpec } = row;
    return {
      ...row,
      spec: withoutEnv(spec),
      ...(previousSpec && { previousSpec: withoutEnv(previousSpec) }),
    };
  }),
  revision: once((row: Revision) => withoutEnv(row)),
  config: once(
    (row: SecretOrConfig): SecretOrConfig => ({ ...row, spec: { ...row.spec, data: new Uint8Array() } }),
  ),
  deployment: once((row: Deployment): Deployment => {
    const { status, ...rest } = withoutSpecsEnv(row);
    return {
      ...rest,
      status: { ...status, ...(status.failure && { failure: { ...status.failure, logLines: [] } }) },
    };
  }),
  deploymentWithLog: once(withoutSpecsEnv),
};

function withoutSpecsEnv(row: Deployment): Deployment {
  const { spec, status } = row;
  const changed = status.changed.map((each) =>
    each.before ? { ...each, before: withoutEnv(each.before) } : each,
  );
  return {
    ...row,
    spec: { ...spec, services: spec.services.map(withoutEnv) },
    status: { ...status, changed },
  };
}

/** Rows are frozen, so each is redacted once for all requests. */
function once<Row extends object>(redact: (row: Row) => Row): (row: Row) => Row {
  return memoize(new WeakMap<Row, Row>(), redact);
}

interface Template {
  readonly task: TaskSpec;
  readonly labels?: LabelMap;
  readonly serviceLabels?: LabelMap;
}

function withoutEnv<Holder extends Template>(holder: Holder): Holder {
  const { env: _, ...container } = holder.task.container;
  const { labels, serviceLabels } = holder;
  return {
    ...holder,
    task: { ...holder.task, container },
    ...(labels && { labels: withoutHookEnv(labels) }),
    ...(serviceLabels && { serviceLabels: withoutHookEnv(serviceLabels) }),
  };
}

function withoutHookEnv(labels: LabelMap): LabelMap {
  const shown = (text: string): string =>
    JSON.stringify(HOOKS.parse(text)?.map(({ environment: _, ...hook }) => hook) ?? []);
  return Object.fromEntries(
    Object.entries(labels).map(([name, text]) => [name, HOOK_LABELS.includes(name) ? shown(text) : text]),
  );
}

/** Returns the cluster without what lets a node join it, sign certificates or unlock a manager. */
export function withoutKeys({ unlockKey: _key, rootRotation: _rotation, ...cluster }: Cluster): Cluster {
  const { key: _rootKey, ...rootCa } = cluster.rootCa;
  return { ...withoutExportHeaders(cluster), rootCa, joinSecrets: { worker: '', manager: '' } };
}
