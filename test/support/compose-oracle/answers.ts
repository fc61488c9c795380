import { hash } from 'node:crypto';
import { appendFileSync, existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { brotliCompressSync, brotliDecompressSync } from 'node:zlib';
import { startComposeEngine } from './engines/compose-engine.ts';
import { type Clients, type ProjectEngine, textOf } from './engines/engine.ts';
import type { Facts } from './facts.ts';
import { filesOf } from './generator/compose-file.ts';
import type { History } from './generator/project.ts';
import { PROGRAM } from './image/images.ts';
import { ProjectRun } from './project-run.ts';

const REPO = join(import.meta.dirname, '../../..');
/** Both files have a line of JSON for each project: its key, and the facts of each step. */
const RECORDED = join(REPO, 'test/data/compose-oracle/dockerd.jsonl.br');
const COLLECTED = join(REPO, 'node_modules/.peers/compose-answers.jsonl');

/** The seeds from 1 to this one have recorded answers. */
export const RECORDED_COUNT = 100;
/**
 * These have recorded answers, too. 3715114: the last writer of a shared folder is removed. 4555831: a service reads a missing
 * folder, below which another writes. 3262210: a new database restarts once before its deployment fails.
 * 7804530: two services start at once, and a third mounts the volumes of both. 6718250: a rollback reaches a
 * version that crashes, so the new one returns. 2770967: a sidecar restarts with its old spec while a job reads the new files.
 * 8891761: a folder loses its last file. 5200024: a folder below a read-only one gets a writer. 5300010: a new service needs a
 * volume on one node and a host folder on another. 5300020: a user other than root mounts a single file.
 * 5200045: a changed service then moves to a new one. 5300050: a sidecar and its host change at once. 5200098: a
 * user other than root has a tmpfs, and crashes.
 */
export const FAILED_SEEDS = [
  3_715_114, 4_555_831, 3_262_210, 7_804_530, 6_718_250, 2_770_967, 8_891_761, 5_200_024, 5_300_010,
  5_300_020, 5_200_045, 5_300_050, 5_200_098,
];

/** What the programs of projects see under `docker compose up`. An answer is kept under a hash of the files and the program. */
export class ComposeAnswers implements AsyncDisposable {
  readonly #clients: Clients | undefined;
  readonly #known: Map<string, Facts[]>;
  readonly #stack = new AsyncDisposableStack();
  #engine: Promise<ProjectEngine> | undefined;

  /** With `clients`, a dockerd is started for answers that are not recorded, and they are kept on this machine. */
  constructor(clients?: Clients) {
    this.#clients = clients;
    const recorded = existsSync(RECORDED) ? brotliDecompressSync(readFileSync(RECORDED)) : '';
    const collected = clients && existsSync(COLLECTED) ? readFileSync(COLLECTED) : '';
    const lines = `${recorded}${collected}`.split('\n').slice(0, -1);
    this.#known = new Map(lines.map((line) => JSON.parse(line) as [string, Facts[]]));
  }

  async factsOf(history: History): Promise<Facts[]> {
    return this.#known.get(keyOf(history)) ?? (await this.#ask(history));
  }

  /** Replaces the recorded answers with those for these projects, which factsOf() has returned. */
  record(histories: readonly History[]): void {
    const lines = histories.map(keyOf).map((key) => lineOf(key, this.#known.get(key)));
    writeFileSync(RECORDED, brotliCompressSync(lines.join('')));
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#stack.disposeAsync();
  }

  async #ask(history: History): Promise<Facts[]> {
    if (this.#clients === undefined)
      throw new Error(`seed ${history.seed} has no recorded answer: run "npm run projects -- --record"`);
    this.#engine ??= startComposeEngine(this.#stack, this.#clients);
    await using run = new ProjectRun(history, await this.#engine);
    const answer: Facts[] = [];
    for (const step of history.steps) {
      const { facts, failure, reports } = await run.take(step);
      if (failure !== undefined) throw new Error(`on dockerd, ${step.title}: ${failure}\n${textOf(reports)}`);
      answer.push(facts);
    }
    this.#known.set(keyOf(history), answer);
    mkdirSync(dirname(COLLECTED), { recursive: true });
    appendFileSync(COLLECTED, lineOf(keyOf(history), answer));
    return answer;
  }
}

function keyOf(history: History): string {
  const steps = history.steps.map((step) => [filesOf(history, step), step.crashed, step.broken]);
  return hash('sha256', JSON.stringify([steps, readFileSync(PROGRAM, 'utf8')])).slice(0, 16);
}

function lineOf(key: string, answer: readonly Facts[] | undefined): string {
  return `${JSON.stringify([key, answer])}\n`;
}
