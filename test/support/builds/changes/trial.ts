import { crc32 } from 'node:zlib';
import type { BuildCase } from '../build-case.ts';
import { FILE_TIME } from '../case-files.ts';
import type { BuildOpts, BuildOutcome, ClientBuilder } from '../client-build.ts';
import { imageIdIn, type LoggedStep, stepsIn } from './build-log.ts';
import type { Change } from './change.ts';
import { prepared } from './generate-changes.ts';
import { outlineOf, type Part } from './outline.ts';

export interface Finding {
  readonly kind: 'stale' | 'not cached' | 'other id';
  readonly details: readonly string[];
}

/** What the builds after one change have shown. */
export interface Verdict {
  readonly change: Change;
  readonly finding: Finding | undefined;
  readonly isBuilt: boolean;
  /** Number of steps that came from the cache. */
  readonly cachedSteps: number;
}

export interface TrialOpts {
  /** All files have one time, as from an archive. Otherwise a file's time changes with its content. */
  readonly hasFixedTimes: boolean;
  readonly usesApi: boolean;
}

interface Run {
  readonly given: BuildCase;
  readonly outcome: BuildOutcome;
  readonly parts: readonly Part[];
  readonly steps: readonly LoggedStep[];
  readonly id: string | undefined;
}

/**
 * Builds a case, then each change of it with the cache, then each without. Returns no verdicts if the case itself fails.
 * Nothing else may use the engine meanwhile: its cache is emptied first.
 */
export async function tryChanges(
  builder: ClientBuilder,
  given: BuildCase,
  changes: readonly Change[],
  opts: TrialOpts,
): Promise<Verdict[]> {
  await builder.removeResults();
  const base = await run(builder, prepared(given), warm(opts));
  if ('failure' in base.outcome) return [];
  const runs: (readonly [Change, Run])[] = [];
  // A stage that is built again has new layers, which later builds use.
  for (const change of changes.toSorted((a, b) => Number(a.keeps === 'files') - Number(b.keeps === 'files')))
    runs.push([change, await run(builder, prepared(change.apply(base.given)), warm(opts, change.laterBy))]);
  // Builds without the cache come last, because their results replace the ones that may be stale.
  const verdicts: Verdict[] = [];
  for (const [change, after] of runs) {
    const expected = change.keeps
      ? base
      : await run(builder, after.given, { keepsImage: true, usesApi: opts.usesApi });
    const finding = staleness(after, expected) ?? missesOf(change, base, after);
    const cachedSteps = after.steps.filter(({ isCached }) => isCached).length;
    verdicts.push({ change, finding, isBuilt: 'image' in after.outcome, cachedSteps });
  }
  return verdicts;
}

function warm({ hasFixedTimes, usesApi }: TrialOpts, laterBy = 0): BuildOpts {
  const timeOf = (content: Buffer): number =>
    FILE_TIME + laterBy + (hasFixedTimes ? 0 : 0.5 + (crc32(content) % 50_000));
  return {
    useCache: true,
    keepsImage: true,
    contextName: 'context',
    cacheNamespace: 'warm',
    timeOf,
    usesApi,
  };
}

async function run(builder: ClientBuilder, given: BuildCase, opts: BuildOpts): Promise<Run> {
  // Steps show the content of cache mounts, which no key covers.
  if (opts.useCache && /cache/i.test(JSON.stringify([given.dockerfile, given.buildArgs])))
    await builder.prune('exec.cachemount');
  const { outcome, log } = await builder.build(given, opts);
  const parts = outlineOf(given);
  const steps = 'image' in outcome ? stepsIn(log, parts, given.isClassic) : [];
  return { given, outcome, parts, steps, id: imageIdIn(log) };
}

function staleness(found: Run, expected: Run): Finding | undefined {
  const [ours, theirs] = [factsOf(found.outcome), factsOf(expected.outcome)];
  const differing = [...new Set([...ours.keys(), ...theirs.keys()])].filter(
    (key) => ours.get(key) !== theirs.get(key),
  );
  const details = (differing.includes('result') ? ['result'] : differing).map(
    (key) => `${key}\n  cached:   ${ours.get(key) ?? 'none'}\n  expected: ${theirs.get(key) ?? 'none'}`,
  );
  const messages = [found, expected].flatMap(({ outcome }) =>
    'failure' in outcome ? [outcome.failure.message] : [],
  );
  if (details.length > 0 || ours.get('result') === 'hangs')
    return { kind: 'stale', details: [...details, ...messages] };
  return undefined;
}

function factsOf(outcome: BuildOutcome): Map<string, string> {
  // If several stages fail, any of them may fail first.
  if ('failure' in outcome) return new Map([['result', outcome.failure.code === null ? 'hangs' : 'refused']]);
  const { files, ...rest } = outcome.image;
  const others = Object.entries(rest).map(([name, value]) => [name, JSON.stringify(value)] as const);
  // No key covers modification times, and Git's own files contain times.
  const described = Object.entries(files)
    .filter(([path]) => !path.includes('/.git/'))
    .map(([path, text]) => [path, text.replace(/ \d{4}-\d\d-\d\d\b/, '')] as const);
  return new Map([['result', 'built'], ...others, ...described]);
}

function missesOf(change: Change, base: Run, after: Run): Finding | undefined {
  const unaffected = change.unaffected(after.parts, base.given);
  const isClaimed = ({ part }: LoggedStep): boolean =>
    part !== undefined &&
    unaffected.includes(part) &&
    base.steps.some((earlier) => earlier.part?.stage === part.stage);
  const missed = after.steps.filter((step) => !step.isCached && isClaimed(step));
  if (missed.length > 0) return { kind: 'not cached', details: missed.map(({ title }) => title) };
  if (change.keeps === 'image' && (after.id !== base.id || base.id === undefined))
    return { kind: 'other id', details: [`${base.id} became ${after.id}`] };
  return undefined;
}
