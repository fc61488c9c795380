/* Compares generated builds with dockerd, or records its answers for `npm test`: `npm run builds -- --help`. */
import { Command } from 'commander';
import { DOCKERD, NEWER_DOCKERD } from '../../bench/peers/dockerd.ts';
import { interruption } from '../interruption.ts';
import { printCase } from './build-case.ts';
import { startShoal } from './build-engines.ts';
import { compareBuilds, forEachBuild, RECORDED_SEEDS, seedsFrom } from './comparison.ts';
import { generateBuild } from './generator/generate.ts';
import { buildKitTwinOf } from './known-differences.ts';
import { COLLECTED, PeerAnswers, RECORDED } from './peer-answers.ts';
import { WRITTEN_BUILDS } from './written/all.ts';

const opts = new Command('npm run builds --')
  .option('--seeds <list>', 'seeds and ranges of seeds, such as 7,20-29', '1-100')
  .option('--classic', 'use the classic builder', false)
  .option('--shrink', 'shrink the builds that differ', false)
  .option('--print', 'only print the builds')
  .option('--record', "record dockerd's answers for npm test")
  .parse()
  .opts<{ seeds: string; classic: boolean; shrink: boolean; print?: true; record?: true }>();

const isClassic = opts.classic;
const seeds = opts.seeds.split(',').flatMap((range) => {
  const [first = 1, last = first] = range.split('-').map(Number);
  return seedsFrom(first, last - first + 1);
});

async function compare(): Promise<void> {
  await using answers = new PeerAnswers({ ...COLLECTED, signal: interruption() });
  await using shoal = await startShoal();
  let differing = 0;
  const report = (text: string): void => {
    differing += 1;
    console.log(text);
  };
  const shrunkMax = opts.shrink ? seeds.length : 0;
  const built = await compareBuilds(
    { seeds, isClassic, shrunkMax },
    { builder: shoal.builder, answers, report },
  );
  console.log(`${seeds.length} builds, ${built} succeeded, ${differing} differ`);
  process.exitCode = Math.min(differing, 1);
}

async function record(): Promise<void> {
  await using answers = new PeerAnswers({ ...COLLECTED, signal: interruption() });
  const written = Object.values(WRITTEN_BUILDS).flatMap((cases) => Object.values(cases));
  const generated = [
    ...RECORDED_SEEDS.buildkit.map((seed) => generateBuild(seed)),
    ...RECORDED_SEEDS.classic.map((seed) => generateBuild(seed, { isClassic: true })),
  ].flatMap((given) => [given, buildKitTwinOf(given) ?? []].flat());
  await forEachBuild(
    [...written, ...generated],
    async (given) => void (await answers.outcomeOf(DOCKERD, given)),
  );
  await forEachBuild(generated, async (given) => void (await answers.outcomeOf(NEWER_DOCKERD, given)));
  answers.writeUsed(RECORDED.file);
}

if (opts.print)
  for (const seed of seeds) console.log(`=== seed ${seed}\n${printCase(generateBuild(seed, { isClassic }))}`);
else await (opts.record ? record() : compare());
