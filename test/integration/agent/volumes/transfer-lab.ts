import { createHash } from 'node:crypto';
import { lstatSync, mkdirSync, readdirSync, readFileSync, readlinkSync, statfsSync } from 'node:fs';
import { join } from 'node:path';
import { getXattr, listXattrs } from '#agent/core/linux/sys.ts';
import type { PhaseJob } from '#agent/volumes/phase-runner.ts';
import type { TransferModules } from '#agent/volumes/transfer/modules.ts';
import { TransferHelpers } from '#agent/volumes/transfer/modules.ts';
import { localCopyRunner, moveRunner, pausedPasses } from '#agent/volumes/transfer/runners.ts';
import { transferService } from '#agent/volumes/transfer/service.ts';
import { systemClock } from '#proto/base/clock.ts';
import { ShoalError } from '#proto/base/errors.ts';
import { findProgram } from '#proto/base/find-program.ts';
import { nullLog } from '#proto/base/log.ts';
import { openDialer } from '#proto/rpc/client.ts';
import { listenRpc } from '#proto/rpc/server.ts';
import type { RpcServer } from '#proto/rpc/types.ts';
import { type TestCa, type TestNode, testCa } from '#test/support/certificates.ts';
import { LosingDisk } from '#test/support/power-loss.ts';
import { timeLimit } from '#test/support/wait-for.ts';

// Helpers inherit this flag. It loads their modules from a cache, as in a daemon, which saves most of their time.
process.execArgv.push('--import', join(import.meta.dirname, '../../../../deploy/bin/plain-modules.mjs'));

interface PhaseOpts extends Partial<Pick<PhaseJob, 'onProgress' | 'signal' | 'dataPath' | 'stagingPath'>> {
  readonly bytesPerSecondMax?: number;
  readonly modules?: Partial<TransferModules>;
  /** The node that asks for the volume; by default the move's target. */
  readonly caller?: TestNode;
  /** Copies without a network. */
  readonly isLocal?: boolean;
  /** Applies to the passes of a pause. */
  readonly settleMs?: number;
}

/**
 * The two nodes of a move, connected by TLS. Each has a disk of its own, so that a sync of one does not affect the other.
 * Files count as settled at once: otherwise every file of a test would be sent in every pass.
 */
export class TransferLab implements AsyncDisposable {
  readonly #stack = new AsyncDisposableStack();
  readonly sourceDisk = this.#stack.use(new LosingDisk());
  readonly targetDisk = this.#stack.use(new LosingDisk());
  readonly #helpers = this.#stack.use(new TransferHelpers({ clock: systemClock }));
  readonly data = join(this.sourceDisk.path, 'data');
  readonly staging = join(this.targetDisk.path, 'staging');
  readonly #work = join(this.targetDisk.path, 'work');
  readonly ca: TestCa;
  readonly #source: TestNode;
  readonly #target: TestNode;
  readonly #server: RpcServer;

  private constructor(ca: TestCa, source: TestNode, target: TestNode, server: RpcServer) {
    [this.ca, this.#source, this.#target, this.#server] = [ca, source, target, this.#stack.use(server)];
    for (const folder of [this.data, this.staging, this.#work]) mkdirSync(folder);
    this.startSource();
  }

  static async open(): Promise<TransferLab> {
    const ca = await testCa();
    const [source, target] = [await ca.node('worker'), await ca.node('worker')];
    const modules = { identity: source.identity, clock: systemClock, log: nullLog };
    return new TransferLab(ca, source, target, await listenRpc({ host: '127.0.0.1', port: 0 }, modules));
  }

  /** Offers the service, as a newly started daemon does. Calls to an earlier one break off. */
  startSource(modules: Partial<TransferModules> = {}): void {
    const service = transferService(
      { hostname: 'node-1', settleMs: 0 },
      {
        ...this.#modules(modules),
        authorise: async ({ volume, operationId, peer }) => {
          if (volume === 'db' && operationId === 7 && peer === this.#target.nodeId)
            return { dataPath: this.data };
          throw new ShoalError('FORBIDDEN', 'not the target of a move');
        },
      },
    );
    this.#server.add('VolumeTransfer', 'node', service);
  }

  stopSource(): void {
    this.#server.remove('VolumeTransfer');
  }

  /** Performs a phase with a new runner, as a newly started daemon does. */
  async run(phase: 'copy' | 'finish', opts: PhaseOpts = {}): Promise<void> {
    await using dialer = openDialer({}, { identity: (opts.caller ?? this.#target).identity });
    const peerAddrOf = (): string => `127.0.0.1:${this.#server.port}`;
    const modules = { ...this.#modules(opts.modules), dialer, peerAddrOf };
    const runner = (opts.isLocal ? localCopyRunner : moveRunner)(
      { hostname: 'node-2', settleMs: 0 },
      modules,
    );
    await runner(this.#job(phase, opts));
  }

  /** Performs the passes of a pause. `lastWrites` runs when the last pass is ready, just before the tasks would be frozen. */
  async pause(lastWrites: () => void, opts: PhaseOpts = {}): Promise<void> {
    const passes = pausedPasses({ hostname: 'node-1', settleMs: opts.settleMs ?? 0 }, this.#modules());
    await passes.catchUp(this.#job('copy', opts));
    await passes.copyRest(this.#job('finish', opts), async () => lastWrites());
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#stack.disposeAsync();
  }

  #job(
    phase: 'copy' | 'finish',
    { bytesPerSecondMax, onProgress, signal, dataPath, stagingPath }: PhaseOpts,
  ): PhaseJob {
    const stamp = { uid: 'uid', generation: 1 };
    const data = { stamp, state: 'ready', nodeId: this.#source.nodeId } as const;
    const times = { startedAtMs: 0, stepAtMs: 0, ...(bytesPerSecondMax && { bytesPerSecondMax }) };
    const nodeId = this.#target.nodeId;
    return {
      volume: { id: 'db', users: [], settings: {}, data },
      operation: {
        id: 7,
        kind: 'move',
        step: phase === 'copy' ? 'receive' : 'receive-rest',
        nodeId,
        stamp,
        reason: '',
        images: [],
        ...times,
      },
      dataPath: dataPath ?? this.data,
      stagingPath: stagingPath ?? this.staging,
      workPath: this.#work,
      onProgress: onProgress ?? (() => undefined),
      signal: signal ?? timeLimit(),
    };
  }

  #modules(changed: Partial<TransferModules> = {}): TransferModules {
    return {
      findRsync: () => findProgram('rsync'),
      roomAt: async (path) => {
        const { bavail, bsize, ffree } = statfsSync(path);
        return { bytes: bavail * bsize, inodes: ffree };
      },
      // Without spares, a test starts only the processes that it uses.
      helpers: { take: () => this.#helpers.take(), startSpare: () => undefined },
      clock: systemClock,
      log: nullLog,
      ...changed,
    };
  }
}

/** Describes everything of a tree that a copy must keep, by path in latin1. */
export function describeTree(top: string): Record<string, string> {
  const tree: Record<string, string> = {};
  const firstLinks = new Map<bigint, string>();
  const visit = (path: string): void => {
    const file = Buffer.from(`${top}/${path}`, 'latin1');
    const stats = lstatSync(file, { bigint: true });
    const first = firstLinks.get(stats.ino) ?? path;
    firstLinks.set(stats.ino, first);
    const xattrs = listXattrs(file).map((name) => `${name}=${getXattr(file, name)?.toString('hex')}`);
    const content = stats.isFile() ? createHash('sha1').update(readFileSync(file)).digest('hex') : '';
    const link = stats.isSymbolicLink() ? readlinkSync(file, 'latin1') : '';
    const { mode, uid, gid, rdev, mtimeNs } = stats;
    tree[path] = [mode.toString(8), uid, gid, rdev, mtimeNs, first, content, link, ...xattrs.sort()].join(
      ' ',
    );
    if (stats.isDirectory()) for (const name of readdirSync(file, 'latin1').sort()) visit(`${path}/${name}`);
  };
  visit('.');
  return tree;
}
