import test from 'ava';
import { type ForeignChain, iptablesScript, nftChainScript, readChains } from '#agent/net/plan/firewalls.ts';
import { instanceNames } from '#agent/net/plan/names.ts';

const NAMES = instanceNames('');

function chainsJson(...chains: readonly object[]): string {
  return JSON.stringify({ nftables: [{ metainfo: {} }, ...chains.map((chain) => ({ chain }))] });
}

function base(table: string, name: string, more: object = {}): object {
  return { family: 'ip', table, name, type: 'filter', hook: 'forward', policy: 'drop', ...more };
}

test('ruleset: only forward and input filter chains of other programs are changed', (t) => {
  const json = chainsJson(
    base('shoal', 'forward'),
    base('shoal-ab12', 'forward'),
    base('filter', 'FORWARD'),
    base('filter', 'output', { hook: 'output' }),
    base('nat', 'PREROUTING', { type: 'nat', hook: 'prerouting' }),
    base('guard', 'gate', { family: 'bridge' }),
    { family: 'ip', table: 'filter', name: 'DOCKER-USER' },
    base('mine', 'in', { family: 'inet', hook: 'input' }),
  );
  const { foreign, shared } = readChains(json, NAMES);
  t.deepEqual(
    foreign.map(({ table, name, byIptables }) => `${table} ${name} ${byIptables}`),
    ['filter FORWARD true', 'mine in false'],
  );
  t.true(shared);
  t.deepEqual(readChains(chainsJson(), NAMES), { foreign: [], shared: false });
});

const CHAIN: ForeignChain = {
  family: 'inet',
  table: 'mine',
  name: 'forward',
  hook: 'forward',
  policy: 'drop',
  byIptables: false,
};

function rulesJson(...rules: readonly object[]): string {
  return JSON.stringify({ nftables: rules.map((rule, i) => ({ rule: { handle: i + 1, ...rule } })) });
}

const BLOCKS_ONE = { expr: [{ match: { left: 'saddr' } }, { drop: null }] };
const BLOCKS_ALL = { expr: [{ counter: {} }, { reject: {} }] };
const OURS = { comment: 'shoal', expr: [{ accept: null }] };

test('nft chain: gets the rules once while it denies by default', (t) => {
  const open = { ...CHAIN, policy: 'accept' };
  t.regex(
    nftChainScript(NAMES, CHAIN, rulesJson()) ?? '',
    /^insert rule inet mine forward iifgroup \{ 77, 78 \} accept/,
  );
  t.truthy(nftChainScript(NAMES, open, rulesJson(BLOCKS_ONE, BLOCKS_ALL)));
  t.is(nftChainScript(NAMES, open, rulesJson(BLOCKS_ONE)), undefined, 'a list of blocked addresses holds');
  t.is(nftChainScript(NAMES, CHAIN, rulesJson(OURS, OURS, BLOCKS_ONE)), undefined);
  t.is(
    nftChainScript(NAMES, open, rulesJson(OURS, BLOCKS_ONE, OURS)),
    'delete rule inet mine forward handle 1\ndelete rule inet mine forward handle 3\n',
  );
  t.truthy(nftChainScript(NAMES, CHAIN, rulesJson(OURS, OURS), 'leave'));
  t.is(nftChainScript(NAMES, CHAIN, rulesJson({ ...OURS, comment: 'shoal-b' }), 'leave'), undefined);
});

test('nft input chain: neighbour discovery is accepted without the names of /etc/protocols', (t) => {
  const script = nftChainScript(NAMES, { ...CHAIN, name: 'in', hook: 'input' }, rulesJson());
  t.regex(script ?? '', /meta l4proto icmpv6 accept/);
});

const NO_INPUT = '-P INPUT ACCEPT\n';

function forward(...rules: readonly string[]): string {
  return ['-P FORWARD DROP', ...rules.map((rule) => `-A FORWARD ${rule}`), ''].join('\n');
}

/** Returns the output of `-S FORWARD` after the script has run. */
function applied(text: string, script: string): string {
  const lines = text.trim().split('\n');
  for (const line of script.split('\n')) {
    if (line.startsWith('-D ')) lines.splice(lines.indexOf(line.replace('-D', '-A')), 1);
    const [, at, rule] = /^-I FORWARD (\d+) (.*)/.exec(line) ?? [];
    if (at !== undefined) lines.splice(Number(at), 0, `-A FORWARD ${rule}`);
  }
  return `${lines.join('\n')}\n`;
}

test('iptables: rules follow the jump to DOCKER-USER, even if dockerd adds it later', (t) => {
  const before = forward('-j DOCKER-USER', '-j DOCKER');
  const after = applied(before, iptablesScript(NAMES, 'ip', { forward: before, input: NO_INPUT }) ?? '');
  const order = after.split('\n').map((line) => / -j (\S+)$/.exec(line)?.[1] ?? '');
  t.deepEqual(order.filter(Boolean), ['DOCKER-USER', ...new Array(4).fill('ACCEPT'), 'DOCKER']);
  t.is(iptablesScript(NAMES, 'ip', { forward: after, input: NO_INPUT }), undefined);
  const late = after.replace('-A FORWARD -j DOCKER-USER\n', '').replace('-j DOCKER\n', '-j DOCKER-USER\n');
  const again = applied(late, iptablesScript(NAMES, 'ip', { forward: late, input: NO_INPUT }) ?? '');
  t.regex(again, /^-P FORWARD DROP\n-A FORWARD -j DOCKER-USER\n-A FORWARD -m comment --comment shoal /);
  const left = iptablesScript(NAMES, 'ip', { forward: after, input: NO_INPUT }, 'leave');
  t.is(applied(after, left ?? ''), before);
});

test('iptables: a chain that accepts by default is not changed', (t) => {
  const listing = { forward: '-P FORWARD ACCEPT\n-A FORWARD -s 192.0.2.1/32 -j DROP\n', input: NO_INPUT };
  t.is(iptablesScript(NAMES, 'ip', listing), undefined);
});

test('iptables: with denied input, DNS queries, neighbour discovery and published ports with a proxy are accepted', (t) => {
  const listing = { forward: '-P FORWARD ACCEPT\n', input: '-P INPUT DROP\n' };
  t.regex(
    iptablesScript(NAMES, 'ip', listing) ?? '',
    /-I INPUT 1 .* --mark 0x5a000000 -j ACCEPT\n-I INPUT 2 -d 127\.0\.0\.11\/32 .*--src-group 0x4d -j ACCEPT/,
  );
  t.regex(
    iptablesScript(NAMES, 'ip6', listing) ?? '',
    /-I INPUT 1 .* --mark 0x5a000000 -j ACCEPT\n-I INPUT 2 -p ipv6-icmp .*--src-group 0x4d -j ACCEPT/,
  );
});

test('firewalls: a rule that rejects everything counts also with a comment, and with rules behind it', (t) => {
  t.truthy(nftChainScript(NAMES, { ...CHAIN, policy: 'accept' }, rulesJson(BLOCKS_ALL, BLOCKS_ONE)));
  const script = iptablesScript(NAMES, 'ip', {
    input: '-A INPUT -j REJECT --reject-with icmp-host-prohibited\n-A INPUT -p tcp --dport 80 -j ACCEPT',
    forward: '-A FORWARD -m comment --comment "the rest" -j DROP',
  });
  t.regex(script ?? '', /-I FORWARD 1 .*-I INPUT 1 /s);
});
