import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { maybeReadText } from '#agent/core/linux/files/maybe-read.ts';
import { pathsIn } from '#agent/core/linux/files/mounts.ts';
import type { LocalNode } from '#deploy/local/daemon.ts';
import { runCommand } from '#deploy/local/lan.ts';
import type { VolumeView } from '#proto/api/volumes.ts';
import { IMAGE } from '../engines/image.ts';
import { Polling } from '../engines/polling.ts';
import { type Layout, type Writer, writeLayout, writerScript } from './files.ts';

const POLL_MS = 20;
/** The writer runs this long before a measurement, in which the new files also age. */
const SETTLE_MS = 3_000;

interface WrittenVolumeOpts {
  /** The name of both the service and its volume. */
  readonly name: string;
  /** A manager and a worker. */
  readonly nodes: readonly LocalNode[];
  readonly layout: Layout;
  readonly writer: Writer;
  readonly signal: AbortSignal;
}

/** A service with one task that writes to its volume. */
export class WrittenVolume implements AsyncDisposable {
  readonly #opts: WrittenVolumeOpts;
  readonly #api: Polling;

  constructor(opts: WrittenVolumeOpts) {
    this.#opts = opts;
    this.#api = new Polling((opts.nodes[0] as LocalNode).socket, { pollMs: POLL_MS, signal: opts.signal });
  }

  /** Starts the service, and fills and syncs its volume. */
  async start(): Promise<void> {
    await this.#api.call('POST', '/services/create', { body: this.#spec(1) });
    await this.#api.until('a ready volume', async () => (await this.#view())?.State === 'ready');
    const folder = this.#folderOn(await this.#source());
    await this.#api.until('the writer', async () => Boolean(maybeReadText(join(folder, 'started'))));
    writeLayout(folder, this.#opts.layout);
    writeFileSync(join(folder, 'filled'), '');
    await runCommand(['sync', '-f', folder]);
    await sleep(SETTLE_MS, undefined, { signal: this.#opts.signal });
  }

  /** Moves the volume to the other node. `wholeMs` lasts until the task runs there. */
  async move(): Promise<{ stopMs: number; wholeMs: number }> {
    const source = await this.#source();
    const target = this.#opts.nodes.find((node) => node !== source) as LocalNode;
    const startedAt = uptime();
    await this.#api.call('POST', `/shoal/volumes/${this.#opts.name}/move`, { query: { node: target.name } });
    const folder = this.#folderOn(target);
    let checkedAt = startedAt;
    await this.#api.until('the task on the target', async () => {
      // Requests take processor time from the move, so they are rare.
      if (uptime() - checkedAt > 1) checkedAt = await this.#checkMove();
      return noted(folder, 'started') > startedAt;
    });
    return { stopMs: stopMsOf(folder), wholeMs: (noted(folder, 'started') - startedAt) * 1000 };
  }

  /** Lets the volume have standby copies for some rounds, and removes the copy. Returns the longest pause. */
  async copyToStandby(rounds: number): Promise<number> {
    const pauses = new Map<string, number>();
    await this.#scale(1, { 'shoal.volume.standby': '1s' });
    await this.#api.until('the copies', async () => {
      // Requests would add to the manager's memory.
      await sleep(1_000);
      const { At, PauseMs = 0 } = (await this.#view())?.Standby ?? {};
      return At !== undefined && pauses.set(At, PauseMs).size >= rounds;
    });
    await this.#scale(1, { 'shoal.volume.standby': 'never' });
    return Math.max(...pauses.values());
  }

  /** Scales the service to 0, copies the volume with one rsync and syncs the copy, and scales it to 1 again. */
  async stopCopyStart(rsync: string): Promise<{ stopMs: number; copyMs: number }> {
    const source = await this.#source();
    const [folder, copy] = [this.#folderOn(source), join(source.dataRoot, 'bench-copy')];
    await this.#scale(0);
    await this.#api.until('the stop', async () => noted(folder, 'stopped') > 0);
    const copyMs = await this.#api.timed(async () => {
      await runCommand([rsync, '-aHAXS', '--numeric-ids', `${folder}/`, copy]);
      await runCommand(['sync', '-f', copy]);
    });
    await this.#scale(1);
    await this.#api.until('the start', async () => stopMsOf(folder) > 0);
    rmSync(copy, { recursive: true });
    return { stopMs: stopMsOf(folder), copyMs };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const { name, nodes, signal } = this.#opts;
    if (signal.aborted) return;
    const asides = (await this.#view())?.Copies.flatMap(({ Path }) => Path ?? []) ?? [];
    await this.#api.call('DELETE', `/services/${name}`);
    await this.#api.until('an unused volume', async () => (await this.#view())?.Users.length === 0);
    for (const path of [...asides, ...nodes.flatMap((node) => pathsIn(this.#folderOn(node)))])
      rmSync(path, { recursive: true, force: true });
    await runCommand(['sync']);
  }

  /** Throws if the move has failed. Returns the uptime. */
  async #checkMove(): Promise<number> {
    const error = (await this.#view())?.Outcomes.at(-1)?.Error;
    if (error !== undefined) throw new Error(`the move has failed: ${error}`);
    return uptime();
  }

  async #view(): Promise<VolumeView | undefined> {
    const all = await this.#api.call<VolumeView[]>('GET', '/shoal/volumes');
    return all.find(({ Name }) => Name === this.#opts.name);
  }

  async #source(): Promise<LocalNode> {
    const name = (await this.#view())?.Node;
    return this.#opts.nodes.find((node) => node.name === name) as LocalNode;
  }

  #folderOn({ dataRoot }: LocalNode): string {
    return join(dataRoot, 'volumes', this.#opts.name, '_data');
  }

  async #scale(replicas: number, labels?: object): Promise<void> {
    const path = `/services/${this.#opts.name}`;
    const { Version } = await this.#api.call<{ Version: { Index: number } }>('GET', path);
    const query = { version: String(Version.Index) };
    await this.#api.call('POST', `${path}/update`, { query, body: this.#spec(replicas, labels) });
  }

  #spec(replicas: number, Labels?: object): object {
    const { name, writer, layout } = this.#opts;
    const Command = ['sh', '-c', writerScript(writer, layout)];
    const Mounts = [{ Type: 'volume', Source: name, Target: '/data', VolumeOptions: { Labels } }];
    return {
      Name: name,
      TaskTemplate: { ContainerSpec: { Image: IMAGE, Command, Mounts } },
      Mode: { Replicated: { Replicas: replicas } },
    };
  }
}

/** In seconds, with a resolution of 10 ms. */
function uptime(): number {
  return Number.parseFloat(readFileSync('/proc/uptime', 'latin1'));
}

/** Returns the uptime at which the writer has last started or stopped; 0 if it has not. */
function noted(folder: string, event: 'started' | 'stopped'): number {
  return Number(maybeReadText(join(folder, event)) ?? 0);
}

function stopMsOf(folder: string): number {
  return (noted(folder, 'started') - noted(folder, 'stopped')) * 1000;
}
