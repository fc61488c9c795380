import { createHash } from 'node:crypto';
import { appendFileSync, existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { Peer } from '../../bench/peers/peer.ts';
import type { BuildCase } from './build-case.ts';
import { type BuildEngine, startPeer } from './build-engines.ts';
import type { BuildOutcome } from './client-build.ts';
import * as fixtures from './fixtures.ts';
import { inPeerDialect } from './peer-dialect.ts';

interface PeerAnswersOpts {
  /** Has one line of JSON for each answer: its key, and the outcome. */
  readonly file: string;
  /** Whether a dockerd is started for answers that the file lacks. They are added to it. */
  readonly asksPeers: boolean;
  /** Once it is aborted, every question fails. */
  readonly signal?: AbortSignal;
}

const REPO = join(import.meta.dirname, '../../..');

/** The answers that `npm test` needs, which runs without dockerd. */
export const RECORDED: PeerAnswersOpts = {
  file: join(REPO, 'test/data/builds/dockerd.jsonl'),
  asksPeers: false,
};

/** All answers that this machine has got so far. */
export const COLLECTED: PeerAnswersOpts = {
  file: process.env['SHOAL_TEST_PEER_ANSWERS'] ?? join(REPO, 'node_modules/.peers/build-answers.jsonl'),
  asksPeers: true,
};

/** What dockerd builds from cases. An answer is kept under a hash of the peer's name, the case and the fixtures. */
export class PeerAnswers implements AsyncDisposable {
  readonly #opts: PeerAnswersOpts;
  readonly #known: Map<string, BuildOutcome>;
  readonly #used = new Set<string>();
  readonly #engines = new Map<Peer, Promise<BuildEngine>>();

  constructor(opts: PeerAnswersOpts) {
    this.#opts = opts;
    const lines = existsSync(opts.file) ? readFileSync(opts.file, 'utf8').split('\n').slice(0, -1) : [];
    this.#known = new Map(lines.map((line) => JSON.parse(line) as [string, BuildOutcome]));
  }

  async outcomeOf(peer: Peer, original: BuildCase): Promise<BuildOutcome> {
    this.#opts.signal?.throwIfAborted();
    const given = inPeerDialect(original);
    const key = createHash('sha256')
      .update(JSON.stringify([peer.name, given, fixtures]))
      .digest('hex')
      .slice(0, 16);
    this.#used.add(key);
    return this.#known.get(key) ?? (await this.#ask(peer, given, key));
  }

  /** Writes a file with only the answers that were asked for since the start. */
  writeUsed(file: string): void {
    const used = [...this.#known].filter(([key]) => this.#used.has(key));
    writeFileSync(file, used.map(lineOf).sort().join(''));
  }

  async #ask(peer: Peer, given: BuildCase, key: string): Promise<BuildOutcome> {
    const { file, asksPeers, signal } = this.#opts;
    if (!asksPeers)
      throw new Error(
        `${file} has no answer of ${peer.name} for this build: run "npm run builds -- --record"`,
      );
    const engine = this.#engines.get(peer) ?? startPeer(peer);
    this.#engines.set(peer, engine);
    const { outcome } = await (await engine).builder.build(given);
    // Ctrl-C also ends the client, whose failure is then no answer.
    signal?.throwIfAborted();
    // A busy machine can cause a timeout, so the next run asks again.
    if ('failure' in outcome && outcome.failure.code === null) return outcome;
    this.#known.set(key, outcome);
    mkdirSync(dirname(file), { recursive: true });
    appendFileSync(file, lineOf([key, outcome]));
    return outcome;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const engine of await Promise.allSettled(this.#engines.values()))
      if (engine.status === 'fulfilled') await engine.value[Symbol.asyncDispose]();
  }
}

function lineOf(answer: readonly [string, BuildOutcome]): string {
  return `${JSON.stringify(answer)}\n`;
}
