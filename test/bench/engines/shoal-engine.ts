import { resolve } from 'node:path';
import { removeLocalCluster, startLocalCluster } from '#deploy/local/cluster.ts';
import { SHOALD } from '#deploy/local/daemon.ts';
import type { Engine } from './engine.ts';

/** A cluster of one node, created by `shoal up`. */
export class ShoalEngine implements Engine {
  readonly name: string;
  /** Part of every name that this engine uses. */
  readonly #cluster: string;
  readonly #program: string;
  #socket: string | undefined;

  /** `checkout` is that of another release. */
  constructor(checkout?: string) {
    this.name = checkout ?? 'shoal';
    this.#cluster = checkout === undefined ? 'bench' : 'bencho';
    this.#program = checkout === undefined ? SHOALD : resolve(checkout, 'deploy/bin/shoald');
  }

  get socket(): string {
    if (this.#socket === undefined) throw new Error('shoal has not been started');
    return this.#socket;
  }

  async start(): Promise<void> {
    await removeLocalCluster(this.#cluster);
    const cluster = await startLocalCluster({
      name: this.#cluster,
      managers: 1,
      workers: 0,
      program: this.#program,
    });
    this.#socket = cluster.nodes[0]?.socket;
  }

  async stop(): Promise<void> {
    await removeLocalCluster(this.#cluster);
  }
}
