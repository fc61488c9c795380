import { DOCKERD, NEWER_DOCKERD } from '../../bench/peers/dockerd.ts';
import type { BuildCase } from './build-case.ts';
import type { BuildOutcome } from './client-build.ts';
import type { PeerAnswers } from './peer-answers.ts';

/** One fact about a build on which Shoal and the peer disagree. */
export interface Difference {
  /** `result`, the path of a file, or a field of the configuration. */
  readonly subject: string;
  readonly shoal: string;
  readonly peer: string;
}

/** Features that BuildKit 0.13 lacks. It ignores some of them instead of refusing them. */
const NEWER_FEATURES =
  /--chmod=(?![0-7]{1,4}\s)|TARGETSTAGE|# check=error|\.git\?|--exclude|--parents|--unpack/;

/**
 * Returns where Shoal's outcome differs from that of dockerd 26. Where BuildKit has changed since, the newer dockerd's
 * answer is right, too; and it alone counts for builds that the older one refuses or misreads.
 */
export async function differencesOf(
  given: BuildCase,
  found: BuildOutcome,
  answers: PeerAnswers,
): Promise<Difference[]> {
  const toNewer = async (): Promise<Difference[]> =>
    between(found, await answers.outcomeOf(NEWER_DOCKERD, given));
  if (NEWER_FEATURES.test(given.dockerfile)) return await toNewer();
  const older = await answers.outcomeOf(DOCKERD, given);
  if ('failure' in older) return await toNewer();
  const subjects = new Set(between(found, older).map(({ subject }) => subject));
  if (subjects.size === 0) return [];
  const newer = await toNewer();
  if (newer.some(({ subject }) => subject === 'result')) return between(found, older);
  return newer.filter(({ subject }) => subjects.has(subject));
}

function between(shoal: BuildOutcome, peer: BuildOutcome): Difference[] {
  if ('failure' in shoal || 'failure' in peer) {
    const areRefused = 'failure' in shoal && 'failure' in peer && shoal.failure.code !== null;
    return areRefused ? [] : [{ subject: 'result', shoal: resultOf(shoal), peer: resultOf(peer) }];
  }
  const [ours, theirs] = [factsOf(shoal), factsOf(peer)];
  return [...new Set([...ours.keys(), ...theirs.keys()])]
    .map((subject) => ({ subject, shoal: ours.get(subject) ?? 'none', peer: theirs.get(subject) ?? 'none' }))
    .filter((difference) => difference.shoal !== difference.peer);
}

function resultOf(outcome: BuildOutcome): string {
  if ('image' in outcome) return 'built';
  return outcome.failure.code === null ? 'hangs' : `refused: ${outcome.failure.message}`;
}

function factsOf({ image }: Extract<BuildOutcome, { image: unknown }>): Map<string, string> {
  const sortedKeys = (_key: string, value: unknown): unknown =>
    typeof value === 'object' && value !== null && !Array.isArray(value)
      ? Object.fromEntries(Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1)))
      : value;
  const config = Object.entries(image.config)
    // The classic builder records ids of its own containers and images.
    .filter(([name]) => name !== 'Image' && name !== 'Hostname')
    .map(([name, value]) => [name, JSON.stringify(value, sortedKeys)] as const);
  const files = Object.entries(image.files)
    // Git's own files depend on its version and on the time.
    .filter(([path]) => !path.includes('/.git/'))
    .map(([path, text]) => [path, comparable(path, text)] as const);
  return new Map([...config, ...files]);
}

function comparable(path: string, description: string): string {
  // The peer's Dockerfile may be written in its dialect.
  return path.endsWith('/Dockerfile') ? description.split(' ', 3).join(' ') : description;
}
