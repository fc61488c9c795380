import { isDeepStrictEqual } from 'node:util';
import test from 'ava';
import { applyTransaction, type Outcome } from '#manager/store/apply/transaction.ts';
import type { Change } from '#manager/store/changes.ts';
import { decodeEntry, encodeTransaction, entryOfTransactions } from '#manager/store/log-entry.ts';
import { StoreMachine, stateHash } from '#manager/store/machine.ts';
import { TABLES } from '#manager/store/schema.ts';
import { TablesDraft } from '#manager/store/store-copy.ts';
import { Tables } from '#manager/store/tables.ts';
import { taskVersionOf } from '#proto/types/job-schedule.ts';
import fc from '#test/support/fast-check.ts';
import { sized } from '#test/support/suite.ts';
import { anyChange, anyTransaction, anyTransactions } from '../../../support/arbitrary/changes.ts';

const runs = { numRuns: sized({ short: 30, full: 100 }) };

interface Given {
  readonly expects: readonly never[];
  readonly changes: readonly Change[];
}

/** The bytes of an entry that holds these transactions. */
function entryOf(transactions: readonly Given[]): Uint8Array {
  return entryOfTransactions(
    transactions.map((transaction, serial) =>
      encodeTransaction({ ...transaction, atMs: 1000 + serial, proposer: 1, serial }),
    ),
  );
}

/** Tables after each transaction was an entry of its own. */
function tablesOf(transactions: readonly Given[]): Tables {
  const tables = new Tables();
  transactions.forEach((transaction, i) => {
    for (const logged of decodeEntry(entryOf([transaction])).transactions)
      applyTransaction(tables, logged, i + 1);
  });
  return tables;
}

test('log: decoding an entry returns the same transaction', async (t) => {
  const property = fc.property(anyTransaction, (transaction) => {
    const logged = { ...transaction, atMs: 5, proposer: 6, serial: 7 };
    return isDeepStrictEqual(decodeEntry(entryOfTransactions([encodeTransaction(logged)])).transactions, [
      logged,
    ]);
  });
  await t.notThrowsAsync(fc.assert(property, runs));
});

test('apply: the same log gives every replica the same state, however entries are batched', async (t) => {
  const property = fc.property(anyTransactions, fc.nat({ max: 3 }), (transactions, together) => {
    const [one, other] = [new StoreMachine(), new StoreMachine()];
    const entries = [];
    for (let i = 0; i < transactions.length; i += together + 1) {
      const data = entryOf(transactions.slice(i, i + together + 1) as Given[]);
      entries.push({ index: entries.length + 1, term: 1, data });
    }
    one.apply(entries);
    for (const entry of entries) other.apply([{ ...entry, data: Uint8Array.from(entry.data) }]);
    return one.hash() === other.hash();
  });
  await t.notThrowsAsync(fc.assert(property, runs));
});

test('draft: a change has the same effect as in the log', async (t) => {
  const property = fc.property(anyTransactions, anyChange, (before, change) => {
    const tables = tablesOf(before as Given[]);
    const version = before.length;
    const drafted = tables.copy();
    let refused: unknown;
    try {
      new TablesDraft(drafted, version, 1000).apply(change);
    } catch (error) {
      refused = error;
    }
    const [logged] = decodeEntry(entryOf([{ expects: [], changes: [change] }])).transactions;
    const outcome = applyTransaction(tables, logged as never, version + 1);
    return (
      stateHash(drafted) === stateHash(tables) && codeOf(outcome) === (refused as { code?: string })?.code
    );
  });
  await t.notThrowsAsync(fc.assert(property, { numRuns: sized({ short: 60, full: 300 }) }));
});

function codeOf(outcome: Outcome): string | undefined {
  return 'refused' in outcome ? outcome.refused.code : undefined;
}

test('apply: a refused transaction leaves rows and indexes unchanged', async (t) => {
  let refusals = 0;
  const property = fc.property(anyTransactions, anyTransaction, (before, transaction) => {
    const tables = tablesOf(before as Given[]);
    const untouched = tables.copy();
    const outcome = applyTransaction(tables, { ...transaction, atMs: 1 }, before.length + 1);
    if (!('refused' in outcome)) return true;
    refusals++;
    return isDeepStrictEqual(indexesOf(tables), indexesOf(untouched));
  });
  await t.notThrowsAsync(fc.assert(property, { numRuns: sized({ short: 60, full: 300 }) }));
  t.true(refusals > 0);
});

/** Everything that can be found, by every way of finding it. */
function indexesOf(tables: Tables): unknown {
  const [services, nodes] = [[...tables.services.all()], [...tables.nodes.all()]];
  return [
    stateHash(tables),
    ['web', 'db', 'cache'].map((name) => [
      tables.services.byName(name)?.id,
      tables.networks.byName(name)?.id,
    ]),
    services.map(({ id }) => tables.tasks.byService(id)),
    services.map(({ id, specVersion }) => tables.tasks.revisionTaskCount(id, specVersion)),
    nodes.map(({ id }) => tables.tasks.byNode(id)),
  ];
}

test('tables: indexes and references always match the rows', async (t) => {
  const property = fc.property(anyTransactions, (transactions) => {
    const tables = tablesOf(transactions as Given[]);
    const tasks = [...tables.tasks.all()];
    const live = [...tables.services.all()].filter((service) => !service.pendingDelete);
    for (const { id } of tables.services.all()) {
      const own = tasks.filter((task) => task.serviceId === id);
      own.sort((a, b) => a.slot - b.slot || (a.id < b.id ? -1 : 1));
      t.deepEqual(tables.tasks.byService(id), own);
    }
    for (const { id } of tables.nodes.all())
      t.deepEqual(
        tables.tasks.byNode(id),
        tasks.filter((task) => task.nodeId === id),
      );
    const attachments = [...tables.attachments.all()];
    for (const { nodeId } of attachments)
      t.deepEqual(
        tables.attachments.byNode(nodeId),
        attachments.filter((attachment) => attachment.nodeId === nodeId),
      );
    for (const service of live) t.is(tables.services.byName(service.spec.name), service);
    for (const { serviceId, specVersion } of tasks)
      t.truthy(tables.get('revision', `${serviceId}/${specVersion}`), 'a task’s revision is there');
    for (const { serviceId, specVersion, settings } of tables.all('revision')) {
      const service = tables.services.get(serviceId);
      const isKept = service !== undefined && settings !== undefined;
      const needed =
        isKept ||
        [service?.specVersion, service?.previousSpecVersion, service && taskVersionOf(service)].includes(
          specVersion,
        );
      t.true(
        needed || tables.tasks.revisionTaskCount(serviceId, specVersion) > 0,
        'a revision is needed by somebody',
      );
    }
  });
  await fc.assert(property, runs);
});

test('events: contain each row before and after its change', async (t) => {
  const property = fc.property(anyTransactions, (transactions) => {
    const machine = new StoreMachine();
    const rows = new Map<string, unknown>();
    machine.subscribe(({ version, events }) => {
      for (const { table, id, row, previous } of events) {
        const key = `${table} ${id}`;
        t.is((rows.get(key) as { version: number } | undefined)?.version, previous?.version);
        if (row === undefined) rows.delete(key);
        else rows.set(key, row);
        if (row !== undefined) t.is(row.version, version);
      }
    });
    transactions.forEach((transaction, i) => {
      machine.apply([{ index: i + 1, term: 1, data: entryOf([transaction as Given]) }]);
    });
    const tables = tablesOf(transactions as Given[]);
    const found = TABLES.flatMap((table) => [...tables.all(table)].map(({ version }) => version));
    t.deepEqual([...rows.values()].map((row) => (row as { version: number }).version).sort(), found.sort());
  });
  await fc.assert(property, runs);
});
