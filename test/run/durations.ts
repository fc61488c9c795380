/* How long the jobs of the release check take: the committed table, and this machine's own measurements. */
import { appendFileSync, existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { REPO } from './files.ts';

export interface Duration {
  readonly wallMs: number;
  readonly cpuMs: number;
  readonly source: 'measured' | 'assumed';
}

export const ASSUMED: Duration = { wallMs: 180_000, cpuMs: 60_000, source: 'assumed' };
export const DURATIONS_TABLE = 'test/run/durations.tsv';
const OWN = join(REPO, '.cache/release/durations.tsv');
const HEADING = '# job, seconds, CPU seconds, source. Written by: npm run test:release -- --save-durations\n';

/** Returns the latest duration of each job, by its name. */
export function readDurations(): Map<string, Duration> {
  return durationsIn(join(REPO, DURATIONS_TABLE), OWN);
}

/** Returns the durations that are the same on every machine. */
export function readCommittedDurations(): Map<string, Duration> {
  return durationsIn(join(REPO, DURATIONS_TABLE));
}

function durationsIn(...paths: readonly string[]): Map<string, Duration> {
  const lines = paths
    .filter((path) => existsSync(path))
    .flatMap((path) => readFileSync(path, 'utf8').match(/^\w.*/gm) ?? []);
  return new Map(lines.map(parseLine));
}

export function recordDuration(job: string, { wallMs, cpuMs }: Omit<Duration, 'source'>): void {
  mkdirSync(dirname(OWN), { recursive: true });
  appendFileSync(OWN, lineOf(job, { wallMs, cpuMs, source: 'measured' }));
}

/** Replaces the committed table. */
export function saveDurations(jobs: readonly (Duration & { readonly name: string })[]): void {
  const lines = jobs.filter(({ source }) => source !== 'assumed').map((job) => lineOf(job.name, job));
  writeFileSync(join(REPO, DURATIONS_TABLE), HEADING + lines.sort().join(''));
}

function lineOf(job: string, { wallMs, cpuMs, source }: Duration): string {
  return `${[job, Math.ceil(wallMs / 1000), Math.ceil(cpuMs / 1000), source].join('\t')}\n`;
}

function parseLine(line: string): [string, Duration] {
  const [job = '', wall, cpu, source] = line.split('\t');
  return [
    job,
    { wallMs: Number(wall) * 1000, cpuMs: Number(cpu) * 1000, source: source as Duration['source'] },
  ];
}
