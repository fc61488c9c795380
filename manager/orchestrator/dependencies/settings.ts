import { settingsOf } from '#proto/types/settings/read.ts';
import type { Dependency } from '#proto/types/settings/value-types.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';

export type { Dependency };
export type Condition = Dependency['condition'];

export function dependenciesOf(spec: Pick<ServiceSpec, 'labels'>): readonly Dependency[] {
  return settingsOf(spec).dependsOn ?? [];
}
