import test from 'ava';
import { findUnreadableEntries, formatLine, formatLineAsJson } from '#deploy/machine/state/raft-lines.ts';
import type { DumpLine } from '#manager/consensus/tools/dump-state.ts';
import type { Change } from '#manager/store/changes.ts';
import { encodePart, encodeTransaction, entryOfTransactions } from '#manager/store/log-entry.ts';
import { clusterRow, testCa } from '#test/support/certificates.ts';
import { service } from '#test/support/store-changes.ts';

function entryOf(...changes: Change[]): DumpLine {
  const data = entryOfTransactions([
    encodeTransaction({ proposer: 1, serial: 1, atMs: 1, expects: [], changes }),
  ]);
  return { kind: 'entry', index: 7, term: 2, data };
}

test('raft dump: a line describes the changes of an entry', (t) => {
  t.regex(formatLine(entryOf(service('web'))), /^ {2}7 term 2: putService .*"name":"web"/);
  const parsed = JSON.parse(formatLineAsJson(entryOf(service('web'))));
  t.like(parsed, { kind: 'entry', index: 7, transactions: [{ changes: [{ kind: 'putService' }] }] });
});

test('raft dump: a part of a large transaction is shown with its number, without content', (t) => {
  const part = { proposer: 5, serial: 6, number: 2, count: 3, data: Buffer.from('a secret') };
  const line = (count: number): DumpLine => ({
    kind: 'entry',
    index: 7,
    term: 2,
    data: encodePart({ ...part, count }),
  });
  t.is(formatLine(line(3)), '  7 term 2: part 2 of 3 of transaction 6 of proposer 5: 8 bytes');
  t.is(formatLine(line(0)), '  7 term 2: transaction 6 of proposer 5 was abandoned');
  t.like(JSON.parse(formatLineAsJson(line(3))), { transactions: [], part: { ...part, data: '(left out)' } });
  t.deepEqual(findUnreadableEntries([line(3)]), []);
});

test('raft dump: omits keys and join secrets of the cluster', async (t) => {
  const cluster = clusterRow(await testCa());
  const line = entryOf({ kind: 'putCluster', cluster });
  for (const text of [formatLine(line), formatLineAsJson(line)]) {
    t.false(text.includes(cluster.joinSecrets.manager));
    t.false(text.includes('PRIVATE KEY'));
    t.true(text.includes(cluster.id));
  }
});

test('raft dump: omits the keys of certificates, orders and issuers', (t) => {
  const key = 'PRIVATE KEY';
  const times = { notBeforeMs: 1, notAfterMs: 2, obtainedAtMs: 1 };
  const issued = { source: 'acme', origin: '', chain: 'chain', key, issuerName: '', ...times } as const;
  const certificate = { id: 'a.test', issued, order: { accountUrl: '', key } };
  const lines = [
    entryOf({ kind: 'putCertificate', certificate }),
    entryOf({ kind: 'putIssuer', issuer: { id: 'acme', key } }),
  ];
  for (const text of lines.flatMap((line) => [formatLine(line), formatLineAsJson(line)])) {
    t.false(text.includes(key));
    t.true(text.includes('acme'));
  }
});

test('raft dump: the first entry of a term is empty, and unreadable entries are marked', (t) => {
  t.regex(
    formatLine({ kind: 'entry', index: 1, term: 3, data: new Uint8Array() }),
    /first entry of a new term/,
  );
  const broken: DumpLine = { kind: 'entry', index: 9, term: 3, data: Buffer.from('no entry') };
  t.regex(formatLine(broken), /8 bytes that cannot be read/);
  t.deepEqual(
    findUnreadableEntries([entryOf(service('web')), broken]).map(({ state, detail }) => [
      state,
      detail.slice(0, 8),
    ]),
    [['damaged', 'entry 9:']],
  );
});
