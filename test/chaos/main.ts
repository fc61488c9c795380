/** `npm run chaos`: a seeded sequence of faults, or operators' histories, on real daemons. Exits with 1 if a promise is broken. */
import { randomInt } from 'node:crypto';
import { join } from 'node:path';
import { Command, InvalidArgumentError, Option } from 'commander';
import { Footprint } from '#test/support/e2e/footprint.ts';
import { troublesOf } from '#test/support/e2e/troubles.ts';
import { waitFor } from '#test/support/wait-for.ts';
import { AlertWatch } from './alerts.ts';
import { FAULTS, type FaultKind } from './faults.ts';
import { POSTGRES_EVERY, planOf } from './histories/plan.ts';
import { type HistoryOpts, runHistories } from './histories/run.ts';
import { type Lab, openLab } from './lab.ts';
import { type Round, roundsOf } from './plan.ts';
import { ChaosRun } from './run.ts';

interface Args extends HistoryOpts {
  readonly histories?: number;
  readonly seeds?: readonly number[];
  readonly postgres?: true;
  readonly plans?: true;
  readonly seed: number;
  readonly minutes: number;
  readonly from: number;
  readonly seconds?: number;
  readonly faults: readonly FaultKind[];
}

const KINDS = Object.keys(FAULTS) as FaultKind[];
const OF_ROUNDS = ['seed', 'minutes', 'from', 'seconds', 'faults'];

function readArgs(): Args {
  return new Command('npm run chaos --')
    .option('--seed <number>', 'chooses the faults', wholeNumber, 1)
    .option('--minutes <number>', 'no round begins after this time', wholeNumber, 10)
    .option('--from <round>', 'skip the earlier rounds', wholeNumber, 1)
    .option(
      '--seconds <number>',
      'the length of every fault; from 60 on it must raise its alert',
      wholeNumber,
    )
    .addOption(new Option('--faults <kinds...>', 'only these kinds').choices(KINDS).default(KINDS, 'all'))
    .optionsGroup("Operators' histories, instead of rounds of faults:")
    .addOption(
      new Option('--histories <count>', 'so many, with fresh seeds')
        .argParser(wholeNumber)
        .conflicts(['seeds', ...OF_ROUNDS]),
    )
    .addOption(
      new Option('--seeds <numbers...>', 'those of these seeds')
        .argParser((text, earlier: number[] = []) => [...earlier, wholeNumber(text)])
        .conflicts(OF_ROUNDS),
    )
    .option('--postgres', 'fresh seeds draw only PostgreSQL with the label shoal.volume.database')
    .option('--at-once <count>', 'so many clusters run at a time', wholeNumber, 4)
    .option('--checkout <folder>', 'test this installed checkout', join(import.meta.dirname, '../..'))
    .option('--plans', 'only print the projects and actions')
    .option('--verbose', 'print each command at once')
    .parse()
    .opts<Args>();
}

function wholeNumber(text: string): number {
  if (!/^[1-9]\d{0,8}$/.test(text)) throw new InvalidArgumentError('A whole number above 0 is expected.');
  return Number(text);
}

function describe({ kind, targets, durationMs, change, operator }: Round<FaultKind>): string {
  const nodes = FAULTS[kind].nodesOf(targets.nodes).join(' ');
  const hours = kind.includes('clock') ? `, ${targets.clockOffsetSeconds / 3_600} h` : '';
  const delay = kind === 'distant-managers' ? `, ${targets.roundTripMs} ms` : '';
  return `${kind} (${nodes}${hours}${delay}) for ${durationMs / 1_000} s; ${change} through ${operator}`;
}

/** Returns the number of rounds that passed. */
async function runRounds(run: ChaosRun, args: Args, interrupt: AbortSignal): Promise<number> {
  const untilMs = performance.now() + args.minutes * 60_000;
  let number = args.from;
  for (const planned of roundsOf(args.seed, args.faults).drop(args.from - 1)) {
    if (performance.now() > untilMs || interrupt.aborted) break;
    const round = { ...planned, ...(args.seconds && { durationMs: args.seconds * 1_000 }) };
    process.stdout.write(`${new Date().toISOString().slice(11, 19)} round ${number++}: ${describe(round)}: `);
    console.log(await run.round(round));
  }
  return number - args.from;
}

async function runOn(lab: Lab, args: Args, interrupt: AbortSignal): Promise<void> {
  await using alerts = await AlertWatch.open(lab.cluster);
  await using run = new ChaosRun(lab, alerts);
  try {
    await run.prepare();
    console.log(
      `seed ${args.seed}: ${await runRounds(run, args, interrupt)} faults, no violation; ${run.summary}`,
    );
  } catch (error) {
    process.exitCode = 1;
    console.log('VIOLATION\n', error);
    console.log(`logs of the daemons: ${lab.saveLogs()}; to repeat a round, add --from ROUND`);
    console.log((await troublesOf(lab.local.nodes)).join('\n'));
  }
}

async function runFaults(args: Args, interrupt: AbortSignal): Promise<void> {
  let footprint: Footprint;
  {
    await using lab = await openLab();
    await runOn(lab, args, interrupt);
    footprint = new Footprint(lab.local);
  }
  await waitFor('nothing of the cluster is left', () => {
    const traces = footprint.traces();
    if (traces.length > 0) throw new Error(traces.join(', '));
    return true;
  });
}

const args = readArgs();
const interrupt = new AbortController();
// The round ends first, because it removes its fault.
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => interrupt.abort());
const freshSeed = (): number =>
  args.postgres ? POSTGRES_EVERY * randomInt(1, 1e9 / POSTGRES_EVERY) : randomInt(1, 1e9);
const seeds = args.seeds ?? Array.from({ length: args.histories ?? 0 }, freshSeed);
if (seeds.length === 0) await runFaults(args, interrupt.signal);
else if (args.plans) for (const seed of seeds) console.log(JSON.stringify({ seed, ...planOf(seed) }));
else if (!(await runHistories(seeds, args, interrupt.signal))) process.exitCode = 1;
