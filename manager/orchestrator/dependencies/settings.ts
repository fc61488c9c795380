import { invalid } from '#proto/base/errors.ts';
import { itemsOf } from '#proto/types/known-labels.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';
import { fullNamesOf } from '#proto/types/stacks.ts';

/** The label with the services for which the first tasks of a service wait, such as `db:healthy,migrate:completed`. */
export const DEPENDS_LABEL = 'shoal.depends-on';

/** More would make each start slow to check, and no service needs so many others. */
const DEPENDENCIES_MAX = 20;

/** As in Compose files: `service_started`, `service_healthy` and `service_completed_successfully`. */
export type Condition = 'started' | 'healthy' | 'completed';

const CONDITIONS: readonly string[] = ['started', 'healthy', 'completed'] satisfies Condition[];

export interface Dependency {
  /** The other service, as the user wrote it. */
  readonly service: string;
  /** The names that `service` can have in the swarm, in order of preference. */
  readonly fullNames: readonly string[];
  readonly condition: Condition;
}

/** Throws INVALID_ARGUMENT for an invalid label. The spec has a label that starts with DEPENDS_LABEL. */
export function checkDependencies(spec: Pick<ServiceSpec, 'name' | 'labels'>): void {
  const { name, labels = {} } = spec;
  const unknown = Object.keys(labels).find((key) => key.startsWith(DEPENDS_LABEL) && key !== DEPENDS_LABEL);
  if (unknown !== undefined)
    throw invalid(`unknown label ${unknown}=${labels[unknown]}: expected ${DEPENDS_LABEL}`);
  const value = labels[DEPENDS_LABEL] ?? '';
  const items = itemsOf(value);
  if (items.length === 0 || items.length > DEPENDENCIES_MAX)
    throw invalid(
      `invalid label ${DEPENDS_LABEL}=${value}: expected 1 to ${DEPENDENCIES_MAX} services, such as db:healthy,migrate:completed,cache`,
    );
  for (const item of items) {
    const [service = '', condition, ...more] = item.split(':');
    if (!/^[a-z0-9][\w.-]*$/i.test(service) || more.length > 0)
      throw invalid(
        `invalid label ${DEPENDS_LABEL}=${value}: ${item}: expected SERVICE or SERVICE:CONDITION`,
      );
    if (condition !== undefined && !CONDITIONS.includes(condition))
      throw invalid(
        `invalid label ${DEPENDS_LABEL}=${value}: ${item}: expected the condition ${CONDITIONS.join(', ')}`,
      );
  }
  const own = dependenciesOf(spec).find(({ fullNames }) => fullNames[0] === name);
  if (own !== undefined)
    throw invalid(`invalid label ${DEPENDS_LABEL}=${value}: ${own.service} is the service itself`);
}

/** Returns the dependencies in the labels of a service. Ignores conditions that do not exist. */
export function dependenciesOf({ labels = {} }: Pick<ServiceSpec, 'labels'>): readonly Dependency[] {
  return itemsOf(labels[DEPENDS_LABEL] ?? '').map((item) => {
    const [service = '', text = 'started'] = item.split(':');
    const condition = CONDITIONS.includes(text) ? (text as Condition) : 'started';
    return { service, fullNames: fullNamesOf(service, labels), condition };
  });
}
