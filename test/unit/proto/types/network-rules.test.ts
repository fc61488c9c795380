import test from 'ava';
import * as fc from 'fast-check';
import { judgeConnection, type Party } from '#proto/types/network-rules.ts';
import { valueProblem } from '#proto/types/settings/check.ts';
import { ALLOWED_CLIENTS, ALLOWED_SERVERS, formatRuleEntries } from '#proto/types/settings/rule-entries.ts';

function normal(text: string): string | undefined {
  const entries = ALLOWED_SERVERS.parse(text);
  return entries && formatRuleEntries(entries);
}

test('rule entries: each form is read, and written in its shortest form', (t) => {
  const same =
    'db, db:5432, a_b:1-9/udp, 10.0.0.0/8:53/sctp, 1.2.3.4, ::/0, [2001:db8::/32]:443, *.a.test:443';
  t.is(normal(same), same);
  t.is(normal(' API.A.test:80/tcp ,\n[2001:0db8::1], 10.1.2.3/8,'), 'api.a.test:80, 2001:db8::1, 10.0.0.0/8');
  t.is(normal('db:5432\r\na.test:443\n'), 'db:5432, a.test:443');
  t.deepEqual(ALLOWED_SERVERS.parse('none'), []);
});

test('rule entries: a mistyped entry makes the whole value invalid', (t) => {
  const wrong = [
    ...['', ',', '*', 'none, db', 'db web', 'db:', 'db:0', 'db:65536', 'db:9-1', 'db:80/icmp', 'db/udp'],
    ...['10.0.0', '10.0.0.256', '010.0.0.1', '10.0.0.0/33', '::1/129', 'fe80::1%eth0', '[db]:80', '[::1]:'],
    ...['a.*.test', '*a.test', 'a..test', 'https://a.test', 'db }; flush ruleset', 'db,'.repeat(101)],
  ];
  t.deepEqual(wrong.filter(normal), []);
  t.is(ALLOWED_CLIENTS.parse('web, a.test'), undefined);
  const problem = valueProblem('service', 'shoal.network.allow-from', 'web, a.test, db');
  t.regex(problem ?? '', /^invalid entry "a.test" in label shoal.network.allow-from: expected/);
});

test('rule entries: any text is refused, or means the same when it is written and read again', async (t) => {
  const pieces = ['db', 'none', 'a.test', '*.', '.', ':', '::', '[', ']', '/', '-', ',', ' ', '\n', '%', ';'];
  const numbers = ['0', '1', '24', '80', '65535', '10.0.0.1', '2001:db8', 'ffff', 'udp', 'tcp', 'É'];
  const texts = fc.string({ unit: fc.constantFrom(...pieces, ...numbers), maxLength: 8 });
  const meaningOf = (text: string) => ALLOWED_SERVERS.parse(text)?.map(({ text: _, ...entry }) => entry);
  const isStable = (text: string): void => {
    const written = normal(text);
    if (written === undefined) return;
    t.regex(written, /^[\w.:*/[\], -]+$/);
    t.deepEqual(meaningOf(written), meaningOf(text), text);
  };
  await fc.assert(fc.property(fc.oneof(texts, fc.string()), isStable), { numRuns: 20_000 });
});

function verdictTo(allowTo: string, server: Party, port = 443, protocol = 'tcp'): string {
  const { to } = judgeConnection({ service: 'web', rules: { allowTo } }, server, { protocol, port });
  return to.kind === 'entry' ? to.entry.text : to.kind;
}

test('network rules: the first entry that covers the server and its port allows a connection', (t) => {
  t.is(verdictTo('db:80, db:400-500, db', { service: 'db' }), 'db:400-500');
  t.is(verdictTo('db:443', { service: 'db' }, 443, 'udp'), 'refused');
  t.is(verdictTo('none', { service: 'web' }), 'own-service');
  t.is(verdictTo('0.0.0.0/0', { service: 'db', address: '10.0.0.2' }), 'refused');
  t.is(verdictTo('0.0.0.0/0, ::/0', { address: '2001:db8::1' }), '::/0');
  t.is(verdictTo('*.a.test', { hostNames: ['x.Y.a.test'] }), '*.a.test');
  t.is(verdictTo('*.a.test', { hostNames: ['a.test', 'xa.test'] }), 'refused');
});

test('network rules: both ends must consent, unless one only records', (t) => {
  const web = { service: 'web', rules: { allowTo: 'db' } };
  const port = { protocol: 'tcp', port: 5432 };
  const verdictWith = (onlyRecords: boolean) =>
    judgeConnection(web, { service: 'db', rules: { allowFrom: 'worker', onlyRecords } }, port);
  t.like(verdictWith(false), { isAllowed: false, to: { kind: 'entry' }, from: { kind: 'refused' } });
  t.like(verdictWith(true), { isAllowed: true, from: { kind: 'recorded' } });
});
