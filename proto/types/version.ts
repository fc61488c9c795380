export const SHOAL_VERSION = '0.7.0';
/** The oldest release that can read what this one stores, apart from values marked with `since`. */
export const PREVIOUS_VERSION = '0.6.0';

/**
 * The version reported to Docker clients: that of the Docker Engine whose API Shoal follows, because tools compare it,
 * with Shoal's version as build metadata.
 */
export const ENGINE_VERSION = engineVersionOf(SHOAL_VERSION);

export function engineVersionOf(release: string): string {
  return `29.3.1+shoal.${release}`;
}

/** Returns the release of Shoal in a node's engine version; undefined if it has none. */
export function releaseOf(engineVersion: string): string | undefined {
  return /\+shoal\.(\d+\.\d+\.\d+)/.exec(engineVersion)?.[1];
}

/** Returns true if release `a` is older than `b`. Both have the form `1.2.3`. */
export function isOlder(a: string, b: string): boolean {
  const [left, right] = [a, b].map((release) => release.split('.').map(Number)) as [number[], number[]];
  const index = left.findIndex((number, place) => number !== right[place]);
  return index >= 0 && (left[index] as number) < (right[index] ?? 0);
}

/** Whether `later` is the same release as `earlier` or the next one, apart from patches. */
export function followsDirectly(earlier: string, later: string): boolean {
  const [[major = 0, minor = 0], [nextMajor = 0, nextMinor = 0]] = [earlier, later].map((release) =>
    release.split('.').map(Number),
  ) as [number[], number[]];
  return nextMajor === major ? nextMinor - minor <= 1 : nextMajor === major + 1 && nextMinor === 0;
}

/** Returns the release after this one, without its patch number. */
export function nextReleaseOf(release: string): string {
  const [major = 0, minor = 0] = release.split('.').map(Number);
  return `${major}.${minor + 1}`;
}

/**
 * Returns why this program cannot work with another one, which `subject` names. Only two successive releases understand each
 * other. Undefined also if the release is unknown.
 */
export function whyNoNeighbour(subject: string, release: string | undefined): string | undefined {
  if (release === undefined || release === SHOAL_VERSION) return undefined;
  const [earlier, later] = isOlder(release, SHOAL_VERSION)
    ? [release, SHOAL_VERSION]
    : [SHOAL_VERSION, release];
  if (followsDirectly(earlier, later)) return undefined;
  return `${subject} runs Shoal ${release}, which cannot work with ${SHOAL_VERSION}: upgrade one release at a time, and first bring all nodes and clients to ${nextReleaseOf(earlier)}`;
}

/** A feature that a stored value uses, and the oldest release that can read it. */
export interface Need {
  readonly release: string;
  /** The feature's name as users know it, such as `secrets`. */
  readonly what: string;
}

/**
 * Returns true if an engine version names a Shoal release older than `release`, which must not be newer than this build. The
 * version of this build is recognized without parsing: nearly all nodes have it, and a write may check thousands.
 */
export function isOlderEngine(engineVersion: string, release: string): boolean {
  if (engineVersion === ENGINE_VERSION) return false;
  const own = releaseOf(engineVersion);
  return own !== undefined && isOlder(own, release);
}

/** Returns the `Need` that requires the newest release. */
export function newestNeed(needs: Iterable<Need | undefined>): Need | undefined {
  let newest: Need | undefined;
  for (const need of needs)
    if (need !== undefined && (newest === undefined || isOlder(newest.release, need.release))) newest = need;
  return newest;
}

/** Newest and oldest supported versions of the Engine API, as minor numbers of 1.x. */
export const API_MINOR_MAX = 54;
export const API_MINOR_MIN = 24;
