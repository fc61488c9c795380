import type { ServerFacts, TaskMount } from '../server.ts';

/** Where the parts of a database lie on its node. */
export interface Places {
  /** Sorted. */
  readonly volumes: readonly string[];
  readonly logPlace: { readonly volume: string; readonly subpath: string };
  /** The data directory, relative to the volume with the label. */
  readonly dataSubpath: string;
}

/** Returns the volumes of a database, or why copies cannot have all of it. `mounts` name only volumes that tasks follow. */
export function placesOf(
  name: string,
  { dataPath, logPath, otherPaths }: Pick<ServerFacts, 'dataPath' | 'logPath' | 'otherPaths'>,
  mounts: readonly TaskMount[],
): Places | { readonly obstacle: string } {
  const data = mountOf(dataPath, mounts);
  if (data?.volume !== name)
    return {
      obstacle: `the data directory ${dataPath} is not in this volume: mount the volume there, or above it`,
    };
  const paths = [dataPath, logPath, ...otherPaths];
  const outside = paths.find((path) => mountOf(path, mounts)?.volume === undefined);
  if (outside !== undefined)
    return {
      obstacle: `a part of the database is in ${outside}, which no copy has: keep it in a named volume`,
    };
  const log = mountOf(logPath, mounts) ?? data;
  return {
    volumes: [...new Set(paths.flatMap((path) => mountOf(path, mounts)?.volume ?? []))].sort(),
    logPlace: { volume: log.volume ?? name, subpath: subpathOf(logPath, log) },
    dataSubpath: subpathOf(dataPath, data),
  };
}

function subpathOf(path: string, { subpath = '', destination }: TaskMount): string {
  return [...partsOf(subpath), ...partsOf(path).slice(partsOf(destination).length)].join('/');
}

function mountOf(path: string, mounts: readonly TaskMount[]): TaskMount | undefined {
  const parts = partsOf(path);
  return mounts
    .filter(({ destination }) => partsOf(destination).every((part, index) => part === parts[index]))
    .sort((a, b) => partsOf(b.destination).length - partsOf(a.destination).length)[0];
}

function partsOf(path: string): string[] {
  return path.split('/').filter((part) => part !== '' && part !== '.');
}
