import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import type { LoadCounts } from './load.ts';
import type { Site } from './site.ts';

const NOTHING: LoadCounts = {
  sent: 0,
  answered: 0,
  failed: 0,
  timedOut: 0,
  slowestMs: 0,
  latestMs: 0,
  versions: {},
};

/** Runs the load generator process and keeps its latest counters. */
export class LoadMeter implements AsyncDisposable {
  readonly #child: ChildProcess;
  #counts = NOTHING;

  /** Sends `perSecond` requests a second to each URL, by HTTPS if there is a `site`. Resolves when the first one is sent. */
  static async start(urls: readonly string[], perSecond: number, site?: Site): Promise<LoadMeter> {
    const meter = new LoadMeter(urls, perSecond, site);
    const ended = new AbortController();
    meter.#child.once('close', () => ended.abort());
    while (meter.counts.sent === 0) await once(meter.#child, 'message', { signal: ended.signal });
    return meter;
  }

  private constructor(urls: readonly string[], perSecond: number, site: Site | undefined) {
    const program = join(import.meta.dirname, 'load.ts');
    this.#child = fork(program, [String(perSecond), ...urls], {
      env: { ...process.env, SITE: site && JSON.stringify(site) },
      stdio: ['ignore', 'ignore', 'inherit', 'ipc'],
    });
    this.#child.on('message', (counts: LoadCounts) => {
      this.#counts = counts;
    });
  }

  get counts(): LoadCounts {
    return this.#counts;
  }

  /** Stops sending and resolves with the counters after all pending requests have ended. */
  async finish(): Promise<LoadCounts> {
    if (this.#child.connected) {
      this.#child.send('stop');
      // Unlike 'exit', this comes after the last message.
      await once(this.#child, 'close');
    }
    return this.#counts;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    if (this.#child.exitCode === null && this.#child.signalCode === null) {
      this.#child.kill('SIGKILL');
      await once(this.#child, 'exit');
    }
  }
}
