import { type BuildCase, printCase } from '../build-case.ts';
import { startShoal } from '../build-engines.ts';
import type { ClientBuilder } from '../client-build.ts';
import { generateBuild } from '../generator/generate.ts';
import { shrink } from '../shrink.ts';
import { generateChanges, prepared } from './generate-changes.ts';
import { type TrialOpts, tryChanges, type Verdict } from './trial.ts';

/* Checks the build cache with generated changes: a cached build equals one without a cache, and unaffected steps are cached. */

export interface OracleOpts {
  readonly firstSeed: number;
  /** Seeds are tried until at least this many changes have been checked. */
  readonly changes: number;
  readonly changesPerSeed: number;
  /** Each daemon checks one seed at a time, so that no other seed's results are in its cache. */
  readonly daemons: number;
  /** How many findings are shrunk. */
  readonly shrunkMax: number;
}

export interface OracleTotals {
  changes: number;
  /** Changes after which the build succeeded. */
  built: number;
  /** Changes after which at least one step came from the cache. */
  cached: number;
  findings: number;
}

/** Every fifth seed uses the classic builder. */
const CLASSIC_EVERY = 5;
/** Only some BuildKit seeds start buildx, which takes more processor time than the builds. */
const BUILDX_EVERY = 9;
/** The run ends if there are this many seeds for each wanted change: builds do not work at all then. */
const SEEDS_PER_CHANGE_MAX = 2;

/** Checks changes on daemons of its own. `report` gets the description of each finding. */
export async function checkChanges(opts: OracleOpts, report: (text: string) => void): Promise<OracleTotals> {
  const totals = { changes: 0, built: 0, cached: 0, findings: 0 };
  const lastSeed = opts.firstSeed + opts.changes * SEEDS_PER_CHANGE_MAX;
  let nextSeed = opts.firstSeed;
  const work = async (number: number): Promise<void> => {
    await using engine = await startShoal(`bc${number}`);
    while (totals.changes < opts.changes && nextSeed < lastSeed) {
      const seed = nextSeed++;
      const changes = generateChanges(seed, caseOf(seed), opts.changesPerSeed);
      for (const verdict of await tryChanges(engine.builder, caseOf(seed), changes, trialOptsOf(seed))) {
        count(totals, verdict);
        if (verdict.finding)
          report(await describe(engine.builder, seed, verdict, totals.findings <= opts.shrunkMax));
      }
    }
  };
  // All daemons stop before a failure is thrown.
  const ended = await Promise.allSettled(
    Array.from({ length: opts.daemons }, (_unused, number) => work(number)),
  );
  for (const result of ended) if (result.status === 'rejected') throw result.reason;
  return totals;
}

function caseOf(seed: number): BuildCase {
  return prepared(generateBuild(seed, { isClassic: seed % CLASSIC_EVERY === 0, isolatesCacheMounts: true }));
}

function trialOptsOf(seed: number): TrialOpts {
  return { hasFixedTimes: seed % 2 === 0, usesApi: seed % BUILDX_EVERY !== 0 };
}

function count(totals: OracleTotals, { isBuilt, cachedSteps, finding }: Verdict): void {
  totals.changes += 1;
  if (isBuilt) totals.built += 1;
  if (cachedSteps > 0) totals.cached += 1;
  if (finding) totals.findings += 1;
}

async function describe(
  builder: ClientBuilder,
  seed: number,
  verdict: Verdict,
  isShrunk: boolean,
): Promise<string> {
  const { change } = verdict;
  let { finding } = verdict;
  const stillFails = async (smaller: BuildCase): Promise<boolean> => {
    const [again] = await tryChanges(builder, smaller, [change], trialOptsOf(seed));
    if (again?.finding?.kind !== verdict.finding?.kind) return false;
    finding = again?.finding;
    return true;
  };
  // A finding may depend on the seed's other changes. It then stays as it is.
  const given =
    isShrunk && (await stillFails(caseOf(seed))) ? await shrink(caseOf(seed), stillFails) : caseOf(seed);
  const title = `=== seed ${seed}: ${finding?.kind} after: ${change.name}`;
  return [title, printCase(given), '---', ...(finding?.details.slice(0, 8) ?? [])].join('\n');
}
