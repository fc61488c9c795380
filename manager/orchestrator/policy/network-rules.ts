import type { NetworkId } from '#proto/types/ids.ts';
import { hasRules } from '#proto/types/network-rules.ts';
import type { Service } from '#proto/types/objects.ts';
import { serviceOfHook } from '#proto/types/pre-start.ts';
import type { Reach } from '#proto/types/reach.ts';
import { settingsOf } from '#proto/types/settings/read.ts';
import { formatRuleEntries, NOTHING, type RuleEntry } from '#proto/types/settings/rule-entries.ts';
import { isJob, type ServiceSpec } from '#proto/types/specs.ts';
import { fullNamesOf, shortName, stackOf } from '#proto/types/stacks.ts';
import type { StoreView } from '../../store/view.ts';
import { holderOf } from './admission.ts';

/* Finds the services that the rules of a service mean. */

/** The length of the longest valid entry, which is one more than that of any service's name. */
const TOO_LONG = 64;

type Named = Pick<ServiceSpec, 'name' | 'labels'>;

/**
 * Returns the name by which rules know the tasks of a service, and its own rules with full names. The entries keep the order of
 * their labels. A one-off task and a `pre_start` hook count as tasks of their service.
 */
export function networkRulesOf(view: StoreView, row: Service): Pick<Reach, 'service' | 'rules'> {
  const { spec } = holderOf(view, row);
  const service = (isJob(spec.mode) && stackOf(spec.labels) && serviceOfHook(spec.name)) || spec.name;
  if (!hasRules(spec.labels)) return { service };
  const { allowFrom, allowTo, enforcesRules } = settingsOf(spec);
  const resolved = (entries: readonly RuleEntry[]): string =>
    formatRuleEntries(
      entries.map((entry) =>
        entry.kind === 'service' ? { ...entry, name: meantService(view, spec, entry.name) } : entry,
      ),
    );
  if (!allowFrom && !allowTo)
    return { service, rules: { allowFrom: NOTHING, allowTo: NOTHING, onlyRecords: true } };
  const rules = {
    ...(allowFrom && { allowFrom: resolved(allowFrom) }),
    ...(allowTo && { allowTo: resolved(allowTo) }),
    ...(!enforcesRules && { onlyRecords: true }),
  };
  return { service, rules };
}

/** Returns the full name of the service that `name` means in the rules of `spec`, whether or not it exists. */
export function meantService(view: StoreView, spec: Named, name: string): string {
  const stack = stackOf(spec.labels) ?? '';
  const names = candidatesOf(spec, name, view.stacks.get(stack)?.preview?.of);
  // A deployment creates services one after the other. Until then, no service outside the stack may take their rights.
  const planned = view.deployments.unfinishedOf(stack).flatMap((each) => each.spec.services);
  const exists = (each: string): boolean =>
    view.services.byName(each) !== undefined || planned.some((other) => other.name === each);
  return names.find(exists) ?? (names[0] as string).slice(0, TOO_LONG);
}

/** Returns the full names that `name` can mean, in order of preference. A preview of the stack `previewOf` means only its own. */
export function candidatesOf({ labels }: Named, name: string, previewOf?: string): readonly string[] {
  const stack = stackOf(labels);
  if (previewOf === undefined) return stack === undefined ? [name] : fullNamesOf(name, labels);
  const short = name.startsWith(`${previewOf}_`) ? [name.slice(previewOf.length + 1)] : [];
  return [name, ...short].map((each) => `${stack}_${each}`);
}

/** Returns the services that the labels of a spec name, as they were written. */
export function namedServicesOf(spec: Pick<ServiceSpec, 'labels'> | undefined): string[] {
  const { allowFrom = [], allowTo = [] } = settingsOf(spec);
  const names = [...allowFrom, ...allowTo].flatMap((entry) => (entry.kind === 'service' ? entry.name : []));
  return [...new Set(names)];
}

/** Returns the service to which a name with dots leads on the networks of `client`: `tasks.db`, `db.NETWORK` or an alias in its stack. */
export function serviceAtName<T extends Named & Partial<Pick<ServiceSpec, 'task'>>>(
  { networks }: StoreView,
  client: ServiceSpec,
  host: string,
  services: readonly T[],
): T | undefined {
  const networkName = (target: string): string => networks.get(target as NetworkId)?.spec.name ?? target;
  const own = new Set(client.task.networks?.map(({ target }) => networkName(target)));
  const stack = stackOf(client.labels);
  return services.find(({ name, labels, task }) =>
    task?.networks?.some(({ target, aliases = [] }) => {
      const network = networkName(target);
      if (!own.has(network)) return false;
      const ofStack =
        stack !== undefined && stackOf(labels) === stack ? [shortName(stack, name), ...aliases] : [];
      return [name, ...ofStack]
        .flatMap((each) => [each, `tasks.${each}`])
        .flatMap((each) => [each, `${each}.${network}`])
        .some((each) => each.toLowerCase() === host);
    }),
  );
}
