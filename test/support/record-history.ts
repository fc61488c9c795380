/**
 * Records the history of this release in test/data/histories: `node test/support/record-history.ts`. Every later release must
 * read it.
 */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { CommittedEntry } from '#manager/consensus/consensus.ts';
import type { Change } from '#manager/store/changes.ts';
import { decodeEntry, decodeParts, type LoggedTransaction } from '#manager/store/log-entry.ts';
import { NO_PARTS, updateParts } from '#manager/store/parts.ts';
import { assert } from '#proto/base/assert.ts';
import type { ServiceId } from '#proto/types/ids.ts';
import { SHOAL_VERSION } from '#proto/types/version.ts';
import fc from '#test/support/fast-check.ts';
import { anyChange, anyTransactions } from './arbitrary/changes.ts';
import { openTestStore, type TestStore } from './local-log.ts';
import { settlePromises } from './virtual-clock.ts';

const DIRECTORY = join(import.meta.dirname, '..', 'data', 'histories');
const SEED = 1;
const SAMPLES = 4;
const CHANGES_PER_KIND = 3;
/** Enough for the rarest kind of change to find its object. */
const CANDIDATES = 3_000;
/** Entries small enough that many transactions are written in parts. */
const SMALL_ENTRIES = { entryBytesMax: 1000, partBytes: 400 };

await record();

async function record(): Promise<void> {
  const opened = openTestStore({ proposer: SMALL_ENTRIES });
  opened.log.append();
  await write(opened);
  await writeEachKind(opened);
  await beginLarge(opened);
  const { log, machine } = opened;
  const path = join(DIRECTORY, SHOAL_VERSION);
  const lines = log.entries.map(({ data }) => Buffer.from(data).toString('base64'));
  const chunks = await Array.fromAsync(machine.snapshot());
  writeFileSync(`${path}.entries`, `${lines.join('\n')}\n`);
  writeFileSync(`${path}.snapshot`, `${Buffer.concat(chunks).toString('base64')}\n`);
  const promise = {
    about: 'every table of the release',
    version: machine.version,
    kinds: kindsOf(opened),
    hash: machine.hash(),
  };
  writeFileSync(`${path}.json`, `${JSON.stringify(promise, null, 2)}\n`);
}

/** Random transactions, two to an entry, most of them accepted. */
async function write({ store }: TestStore): Promise<void> {
  for (const transactions of await fc.sample(anyTransactions, { seed: SEED, numRuns: SAMPLES })) {
    for (let at = 0; at < transactions.length; at += 2) {
      const pair = transactions.slice(at, at + 2).map(({ expects, changes }) => ({
        expects,
        changes: changes as readonly Change[],
      }));
      await Promise.allSettled(pair.map((transaction) => store.update(transaction)));
    }
  }
}

/** Leaves a row in every table. */
async function writeEachKind({ store }: TestStore): Promise<void> {
  const counts = new Map<string, number>();
  for (const change of await fc.sample(anyChange, { seed: SEED, numRuns: CANDIDATES })) {
    const count = counts.get(change.kind) ?? 0;
    if (change.kind === 'delete' || count === CHANGES_PER_KIND) continue;
    const [result] = await Promise.allSettled([store.update({ changes: [change] })]);
    if (result.status === 'fulfilled') counts.set(change.kind, count + 1);
  }
}

/** The history ends in the middle of a transaction. */
async function beginLarge({ store, log }: TestStore): Promise<void> {
  const env = ['A'.repeat(4 * SMALL_ENTRIES.entryBytesMax)];
  const spec = { name: 'large', task: { container: { image: 'a', env } }, mode: { kind: 'global' } } as const;
  log.hold();
  const endless = store.update({
    changes: [{ kind: 'putService', service: { id: 'large' as ServiceId, spec } }],
  });
  endless.catch(() => undefined);
  await settlePromises();
  await log.release();
  log.hold();
  await settlePromises();
}

/** Returns every kind of change in the log, to check that the history contains all of them. */
function kindsOf({ log }: TestStore): string[] {
  const kinds = transactionsIn(log.entries).flatMap(({ changes }) => changes.map(({ kind }) => kind));
  assert(kinds.length > 0, 'the history has changes');
  return [...new Set(kinds)].sort();
}

function transactionsIn(entries: readonly CommittedEntry[]): LoggedTransaction[] {
  let kept = NO_PARTS;
  return entries.flatMap(({ term, data }) => {
    const { transactions, part } = data.length === 0 ? { transactions: [] } : decodeEntry(data);
    const taken = updateParts(kept, term, part);
    kept = taken.pending;
    return taken.complete === undefined ? transactions : decodeParts(taken.complete);
  });
}
