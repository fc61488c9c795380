import type { Mount } from '#proto/types/specs.ts';
import { stackOf } from '#proto/types/stacks.ts';
import { type Compose, given, type Report } from '../../cli/compose/json.ts';
import { isScoped, type Keys, ownLabels } from './stack-names.ts';

/** Returns `volumes` of a stack file: an entry for each named volume that the services mount. */
export function composeVolumes(
  mounts: readonly Mount[],
  { stack, volumes }: { readonly stack: string; readonly volumes: Keys },
  report: Report,
): Compose {
  const first = new Map<string, Mount>();
  for (const mount of mounts)
    if (mount.type === 'volume' && mount.source && !first.has(mount.source)) first.set(mount.source, mount);
  const entries = [...first].map(([name, { volume = {} }]) => {
    const key = volumes.get(name) ?? name;
    const driver = driverOf(name, volume.driver, report);
    const isOwn = stackOf(volume.labels) === stack;
    if (!isOwn && driver === undefined) return [key, { external: true, name }] as const;
    const scoped = isScoped(stack, name, key) ? undefined : name;
    return [key, given({ name: scoped, ...driver, labels: ownLabels(volume.labels) }) ?? null] as const;
  });
  return Object.fromEntries(entries);
}

function driverOf(
  name: string,
  driver: NonNullable<Mount['volume']>['driver'],
  report: Report,
): Compose | undefined {
  if (driver === undefined) return undefined;
  if (driver.name && driver.name !== 'local')
    report(
      `volume ${name}: its driver ${driver.name} is a plugin; run it on each node yourself, because Shoal has no "docker plugin install"`,
    );
  return given({ driver: driver.name, driver_opts: driver.options });
}
