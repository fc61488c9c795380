/* Compares generated Compose projects with `docker compose up`, or records its answers: `npm run projects -- --help`. */
import { Command } from 'commander';
import { installNewestClients } from '../../run/newest-clients.ts';
import { interruption } from '../interruption.ts';
import { ComposeAnswers, FAILED_SEEDS, RECORDED_COUNT } from './answers.ts';
import { compareProject, forEachHistory, seedsFrom, type Verdict } from './comparison.ts';
import { startComposeEngine } from './engines/compose-engine.ts';
import type { Clients } from './engines/engine.ts';
import { startShoalEngine } from './engines/shoal-engine.ts';
import { generateHistory } from './generator/generate.ts';
import { printHistory } from './print-history.ts';

const opts = new Command('npm run projects --')
  .option('--seeds <list>', 'seeds and ranges of seeds, such as 7,20-29; a single project is printed', '1-20')
  .option('--print', 'only print the projects')
  .option('--dockerd', "compare dockerd with its own answers, which shows a project's races")
  .option(
    '--record',
    `record dockerd's answers for the seeds 1 to ${RECORDED_COUNT}, and those that have failed`,
  )
  .parse()
  .opts<{ seeds: string; print?: true; dockerd?: true; record?: true }>();

const seeds = opts.seeds.split(',').flatMap((range) => {
  const [first = 1, last = first] = range.split('-').map(Number);
  return seedsFrom(first, last - first + 1);
});

async function compare(clients: Clients, signal: AbortSignal): Promise<void> {
  await using stack = new AsyncDisposableStack();
  const answers = stack.use(new ComposeAnswers(clients));
  const engine = await (opts.dockerd ? startComposeEngine : startShoalEngine)(stack, clients);
  const verdicts: Verdict[] = [];
  await forEachHistory(seeds, async (history) => {
    signal.throwIfAborted();
    const verdict = await compareProject(history, { engine, answers });
    verdicts.push(verdict);
    console.log(verdict.problem ?? `seed ${verdict.seed} agrees`);
  });
  summarize(verdicts);
}

function summarize(verdicts: readonly Verdict[]): void {
  const known = Map.groupBy(
    verdicts.flatMap((verdict) => verdict.known),
    String,
  );
  for (const [text, { length }] of known) console.log(`known, in ${length}: ${text}`);
  const differing = verdicts.filter(({ problem }) => problem !== undefined).map(({ seed }) => seed);
  console.log(`${verdicts.length} projects, ${differing.length} differ ${differing.sort((a, b) => a - b)}`);
  process.exitCode = Math.min(differing.length, 1);
}

async function record(clients: Clients, signal: AbortSignal): Promise<void> {
  await using answers = new ComposeAnswers(clients);
  const all = [...seedsFrom(1, RECORDED_COUNT), ...FAILED_SEEDS];
  await forEachHistory(all, (history) => {
    signal.throwIfAborted();
    return answers.factsOf(history);
  });
  answers.record(all.map(generateHistory));
}

if (opts.print || seeds.length === 1)
  for (const seed of seeds) console.log(printHistory(generateHistory(seed)));
if (!opts.print) {
  // Debian's Compose has no hooks, and replaces the dependents of each container that it replaces.
  using stack = new DisposableStack();
  await (opts.record ? record : compare)(await installNewestClients(stack), interruption());
}
