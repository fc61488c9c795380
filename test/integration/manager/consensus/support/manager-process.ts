import { writeSync } from 'node:fs';
import type {
  CommittedEntry,
  Member,
  RaftLog,
  RaftModules,
  StateMachine,
} from '#manager/consensus/consensus.ts';
import { type ConsensusOpts, startConsensus } from '#manager/consensus/start-consensus.ts';
import { nullLog } from '#proto/base/log.ts';
import { nullMetrics } from '#proto/base/metrics.ts';
import { HeldIdentity } from '#proto/rpc/identity.ts';
import type { TlsIdentity } from '#proto/rpc/types.ts';

/*
 * A manager in a process that tests can kill: consensus with a state machine that stores words. On request it writes
 * one word after the other and reports each acknowledged one before it continues.
 */

/** Commands sent to the process. */
export type Command =
  | { readonly do: 'start'; readonly opts: ConsensusOpts; readonly identity: TlsIdentity }
  /** Writes the words `prefix`0, `prefix`1, … until the process is killed. */
  | { readonly do: 'write'; readonly prefix: string }
  /** Returns all words once everything committed before the call is applied. */
  | { readonly do: 'list' }
  /** Blocks the main thread for this long; the Raft thread continues. */
  | { readonly do: 'stall'; readonly ms: number }
  | { readonly do: 'add'; readonly member: Omit<Member, 'learner' | 'raftId'> };

class Words implements StateMachine {
  readonly all = new Set<string>();

  apply(entries: readonly CommittedEntry[]): void {
    for (const { data } of entries) if (data.length > 0) this.all.add(Buffer.from(data).toString());
  }

  *snapshot(): Generator<Uint8Array> {
    for (const word of [...this.all]) yield Buffer.from(word);
  }

  async restore(chunks: AsyncIterable<Uint8Array>): Promise<void> {
    this.all.clear();
    for await (const chunk of chunks) this.all.add(Buffer.from(chunk).toString());
  }
}

/** Pause before the next write if the pipe to the parent is full. */
const FULL_PIPE_MS = 1;

const words = new Words();
let raftModules: RaftModules | undefined;

/** Writes a whole line synchronously, even if the parent reads slowly, so that it is out before a kill. */
function say(what: string, value: unknown): void {
  const line = Buffer.from(`${what} ${JSON.stringify(value)}\n`);
  for (let at = 0; at < line.length;) at += writeSome(line.subarray(at));
}

function writeSome(bytes: Buffer): number {
  try {
    return writeSync(1, bytes);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'EAGAIN') throw error;
    stall(FULL_PIPE_MS);
    return 0;
  }
}

async function carryOut(command: Command): Promise<void> {
  if (command.do === 'start') return start(command.opts, command.identity);
  if (raftModules === undefined) throw new Error('not started');
  if (command.do === 'write') return write(raftModules.raftLog, command.prefix);
  if (command.do === 'stall') return stall(command.ms);
  if (command.do === 'add') return say('added', await raftModules.membership.addMember(command.member));
  await raftModules.raftLog.readBarrier();
  say('words', [...words.all]);
}

async function start(opts: ConsensusOpts, identity: TlsIdentity): Promise<void> {
  raftModules = await startConsensus(opts, {
    identity: new HeldIdentity(identity),
    stateMachine: words,
    log: nullLog,
    metrics: nullMetrics,
    onFailure: (error) => say('failed', error.message),
  });
  const { consensus } = raftModules;
  consensus.onLeadership((leadership) => say('leadership', leadership));
  consensus.onMembers((members) => say('members', members));
  say('members', consensus.members());
  say('leadership', consensus.leadership());
}

function stall(ms: number): void {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);
}

async function write(to: RaftLog, prefix: string): Promise<void> {
  for (let count = 0; ; count += 1) {
    await to.propose(Buffer.from(`${prefix}${count}`));
    say('acked', `${prefix}${count}`);
  }
}

process.on('message', (command: Command) => {
  carryOut(command).catch((error: unknown) => say(`${command.do}-error`, String(error)));
});
process.on('disconnect', () => process.exit(0));
