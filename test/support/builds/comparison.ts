import { type BuildCase, printCase } from './build-case.ts';
import type { ClientBuilder } from './client-build.ts';
import { differencesOf } from './differences.ts';
import { type GeneratorOpts, generateBuild } from './generator/generate.ts';
import type { Difference } from './known-differences.ts';
import type { PeerAnswers } from './peer-answers.ts';
import { shrink } from './shrink.ts';

interface ComparisonOpts extends GeneratorOpts {
  readonly seeds: readonly number[];
  /** How many of the differing builds are shrunk. Shrinking needs the peers themselves. */
  readonly shrunkMax: number;
}

interface ComparisonModules {
  readonly builder: ClientBuilder;
  readonly answers: PeerAnswers;
  /** Gets the description of each build that differs. */
  report(text: string): void;
}

const FAILED_SEEDS = {
  buildkit: [
    910_174, 991_093, 1_681_997, 2_850_690, 2_850_709, 2_945_615, 3_498_070, 4_950_137, 6_958_950, 7_100_125,
    8_869_438, 9_100_089,
  ],
  classic: [
    5_143_632, 6_870_386, 6_936_069, 7_100_000, 7_883_237, 8_017_189, 8_869_404, 8_901_666, 9_200_013,
    9_200_121, 9_200_126, 9_200_328, 9_200_444,
  ],
};

/** The seeds whose answers are recorded. `npm test` takes the first quarter. */
export const RECORDED_SEEDS = {
  buildkit: [...FAILED_SEEDS.buildkit, ...seedsFrom(1, 36)],
  classic: [...FAILED_SEEDS.classic, ...seedsFrom(1, 8)],
} as const;

/** A build waits for disks and processes about half of its time. */
const BUILDS_AT_ONCE = 4;
const DIFFERENCES_SHOWN = 8;

export function seedsFrom(first: number, count: number): number[] {
  return Array.from({ length: count }, (_unused, at) => first + at);
}

/** Calls `visit` for each item, for several at the same time. */
export async function forEachBuild<T>(items: readonly T[], visit: (item: T) => Promise<void>): Promise<void> {
  const waiting = items.values();
  const work = async (): Promise<void> => {
    for (const item of waiting) await visit(item);
  };
  await Promise.all(Array.from({ length: BUILDS_AT_ONCE }, work));
}

/** Builds the case of each seed with Shoal, and reports those that differ from dockerd. Returns how many Shoal built. */
export async function compareBuilds(
  opts: ComparisonOpts,
  { builder, answers, report }: ComparisonModules,
): Promise<number> {
  const compare = async (given: BuildCase): Promise<Difference[]> =>
    await differencesOf(given, (await builder.build(given)).outcome, answers);
  let [built, differing] = [0, 0];
  await forEachBuild(opts.seeds, async (seed) => {
    const given = generateBuild(seed, opts);
    const { outcome } = await builder.build(given);
    if ('image' in outcome) built += 1;
    const differences = await differencesOf(given, outcome, answers);
    if (differences.length === 0) return;
    differing += 1;
    if (differing > opts.shrunkMax) return report(describe(seed, given, differences));
    const small = await shrink(
      given,
      async (smaller) => kindOf(await compare(smaller)) === kindOf(differences),
    );
    report(describe(seed, small, await compare(small)));
  });
  return built;
}

/** Returns what must stay the same while a case shrinks, so that it does not turn into another fault. */
function kindOf([first]: readonly Difference[]): string {
  if (first === undefined) return 'equal';
  if (first.subject !== 'result') return first.subject.startsWith('/') ? 'files' : 'config';
  return `${first.shoal}|${first.peer}`.replace(/[^a-z |]+/gi, '').slice(0, 40);
}

function describe(seed: number, given: BuildCase, differences: readonly Difference[]): string {
  const lines = differences
    .slice(0, DIFFERENCES_SHOWN)
    .map(({ subject, shoal, peer }) => `${subject}\n  shoal:   ${shoal}\n  dockerd: ${peer}`);
  return [`=== seed ${seed}, differences: ${differences.length}`, printCase(given), '---', ...lines].join(
    '\n',
  );
}
