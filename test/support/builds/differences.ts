import { DOCKERD, NEWER_DOCKERD } from '../../bench/peers/dockerd.ts';
import type { BuildCase } from './build-case.ts';
import { archiveOf } from './case-files.ts';
import type { BuildOutcome } from './client-build.ts';
import { BASE_IMAGES } from './fixtures.ts';
import { summaryOfFiles } from './image-summary.ts';
import { buildKitTwinOf, type Difference, KNOWN_DIFFERENCES } from './known-differences.ts';
import type { PeerAnswers } from './peer-answers.ts';
import { inPeerDialect } from './peer-dialect.ts';

/** Features that BuildKit 0.13 lacks. It ignores some of them instead of refusing them. */
const NEWER_FEATURES =
  /--chmod=(?![0-7]{1,4}\s)|TARGETSTAGE|# check=error|\.git\?|--exclude|--parents|--unpack/;

/** Returns where Shoal's outcome differs from that of dockerd, without the differences that the manual lists. */
export async function differencesOf(
  given: BuildCase,
  found: BuildOutcome,
  answers: PeerAnswers,
): Promise<Difference[]> {
  const isKnown = (difference: Difference): boolean =>
    Object.values(KNOWN_DIFFERENCES[given.isClassic ? 'classic' : 'buildkit']).some((matches) =>
      matches(difference, given),
    );
  const unknown = (await allDifferences(given, found, answers)).filter((difference) => !isKnown(difference));
  const twin = buildKitTwinOf(given);
  if (unknown.length === 0 || twin === undefined) return unknown;
  const toBuildKit = new Set((await allDifferences(twin, found, answers)).map(({ subject }) => subject));
  if (toBuildKit.has('result')) return unknown;
  return unknown.filter(({ subject }) => !subject.startsWith('/') || toBuildKit.has(subject));
}

/**
 * Compares with dockerd 26. Where BuildKit has changed since, the newer dockerd's answer is right, too; and it alone
 * counts for builds that the older one refuses or misreads.
 */
async function allDifferences(
  given: BuildCase,
  found: BuildOutcome,
  answers: PeerAnswers,
): Promise<Difference[]> {
  const older = NEWER_FEATURES.test(given.dockerfile) ? undefined : await answers.outcomeOf(DOCKERD, given);
  const toOlder = older && 'image' in older ? between(found, older) : undefined;
  if (toOlder?.length === 0) return [];
  const newer = await answers.outcomeOf(NEWER_DOCKERD, given);
  // The newer BuildKit cannot receive names that are not UTF-8.
  if ('failure' in newer && newer.failure.message.includes('invalid UTF-8')) return toOlder ?? [];
  const toNewer = between(found, newer);
  if (toOlder === undefined) return toNewer;
  if (toNewer[0]?.subject === 'result') return toOlder;
  return toNewer.filter(({ subject }) => toOlder.some((difference) => difference.subject === subject));
}

function between(shoal: BuildOutcome, peer: BuildOutcome): Difference[] {
  if ('failure' in shoal || 'failure' in peer) {
    const areRefused = 'failure' in shoal && 'failure' in peer && shoal.failure.code !== null;
    return areRefused ? [] : [{ subject: 'result', shoal: resultOf(shoal), peer: resultOf(peer) }];
  }
  const [ours, theirs] = [factsOf(shoal), factsOf(peer)];
  return [...new Set([...ours.keys(), ...theirs.keys()])]
    .map((subject) => ({ subject, shoal: ours.get(subject) ?? 'none', peer: theirs.get(subject) ?? 'none' }))
    .filter((difference) => difference.shoal !== difference.peer && !isUntouchedFolder(difference));
}

function isUntouchedFolder({ subject, shoal, peer }: Difference): boolean {
  return [shoal, peer].every((text) => text === 'none' || BASE_FOLDERS.has(`${subject} ${text}`));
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
  const triggers = (image.config['OnBuild'] ?? []) as readonly string[];
  const OnBuild = triggers.map((dockerfile) => inPeerDialect({ dockerfile }).dockerfile);
  const config = Object.entries({ ...image.config, OnBuild })
    // The classic builder records ids of its own containers and images.
    .filter(([name]) => name !== 'Image' && name !== 'Hostname')
    .map(([name, value]) => [name, JSON.stringify(value, sortedKeys)] as const);
  const files = Object.entries(image.files)
    // Git's own files depend on its version and on the time.
    .filter(([path]) => !path.includes('/.git/'))
    .map(([path, text]) => [path, comparable(path, text)] as const);
  return new Map([...config, ...files]);
}

/** Leaves out the modification time: those of folders and downloads depend on the order of writes and on caches. */
function comparable(path: string, description: string): string {
  // The peer's Dockerfile may be written in its dialect.
  if (path.endsWith('/Dockerfile')) return description.split(' ', 3).join(' ');
  return description.replace(/^(\S+ \S+ \S+) \d{4}-\d\d-\d\d/, '$1');
}

/** A summary lists a folder of a base image also if only its time has changed. */
const BASE_FOLDERS = new Set(
  Object.values(BASE_IMAGES).flatMap(({ files }) =>
    Object.entries(summaryOfFiles(archiveOf(files)).files)
      .filter(([, description]) => description.startsWith('directory'))
      .map(([path, description]) => `${path} ${comparable(path, description)}`),
  ),
);
