/**
 * `npm run test:release [-- [--list] [--again] [PART…]]`: runs the named parts, or all, and prints which have passed at this
 * commit. Jobs that have passed are left out, unless `--again` is given. `--list` runs nothing.
 */
import { mkdtempDisposableSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { whyNoContainers } from '#deploy/local/requirements.ts';
import { messageOf } from '#proto/base/errors.ts';
import { readArguments, refuse, setUp } from './command.ts';
import { readFiles } from './files.ts';
import { installNewestClients } from './newest-clients.ts';
import { jobsOfPart, PART_MS_MAX, PARTS, type Part } from './release-parts.ts';
import { ReleaseRecord } from './release-record.ts';
import { closingLines, type JobResult } from './report.ts';
import { runJobs } from './run-job.ts';

const { flags, words } = readArguments('list', 'again', 'verbose');
const files = readFiles('*.test.ts');
const record = new ReleaseRecord();

function partNamed(name: string): Part {
  const names = PARTS.map((part) => part.name).join(', ');
  return (
    PARTS.find((part) => part.name === name) ?? refuse(`there is no part ${name}: expected one of ${names}`)
  );
}

async function runPart(part: Part): Promise<JobResult[]> {
  const isDue = ({ name }: { readonly name: string }): boolean =>
    flags.again || record.outcomeOf(part.name, name) !== 'passed';
  if (!jobsOfPart(part, files).some(isDue)) return [];
  console.log(`Part ${part.name}`);
  using clients = part.usesNewestClients
    ? mkdtempDisposableSync(join(tmpdir(), 'shoal-clients-'))
    : undefined;
  const env = clients && (await installNewestClients(clients.path));
  await part.prepare?.();
  const startedMs = performance.now();
  const results = await runJobs(jobsOfPart(part, files, env).filter(isDue), {
    isolates: true,
    verbose: flags.verbose,
    ...(part.atOnce && { atOnce: part.atOnce }),
    onResult: ({ job, failed }) => record.add(part.name, job.name, failed === 0 ? 'passed' : 'failed'),
  });
  const tookMs = performance.now() - startedMs;
  const excess =
    tookMs > PART_MS_MAX ? `, more than the ${PART_MS_MAX / 60_000} that a part should take` : '';
  console.log(`Part ${part.name} took ${(tookMs / 60_000).toFixed(1)} minutes${excess}.`);
  return results;
}

function stateLine(part: Part): string {
  const outcomes = jobsOfPart(part, files).map(({ name }) => record.outcomeOf(part.name, name));
  const passed = outcomes.filter((outcome) => outcome === 'passed').length;
  const state = outcomes.includes('failed') ? 'FAILED' : passed === outcomes.length ? 'passed' : 'open';
  return `  ${part.name.padEnd(16)}${state.padEnd(8)}${passed} of ${outcomes.length} jobs`;
}

const chosen = words.length === 0 ? PARTS : words.map(partNamed);
const results: JobResult[] = [];
let failedChecks = 0;
if (!flags.list) {
  const refusal = await whyNoContainers();
  if (refusal !== undefined) refuse(refusal);
  setUp('--release');
  for (const part of chosen)
    try {
      results.push(...(await runPart(part)));
    } catch (error) {
      console.log(`FAILED part ${part.name}: ${messageOf(error)}`);
      failedChecks += 1;
    }
}
console.log([`At ${record.state}:`, ...PARTS.map(stateLine)].join('\n'));
if (!flags.list) console.log(closingLines(results, performance.now(), { failedChecks }).join('\n'));
process.exitCode = failedChecks > 0 || results.some(({ failed }) => failed > 0) ? 1 : 0;
