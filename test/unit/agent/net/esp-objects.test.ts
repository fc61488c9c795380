import test from 'ava';
import {
  type EspFacts,
  type EspObjects,
  espCommands,
  espObjects,
  parsePolicies,
  parseStates,
} from '#agent/net/encryption/esp-objects.ts';
import { seededRandom } from '#proto/base/random.ts';
import { newEncryption, withRotatedKeys } from '#proto/types/encryption.ts';

const random = seededRandom(3);
const first = newEncryption('esp', 0, random);
const second = withRotatedKeys(first, 0, random);
const ONE = { address: '10.90.0.1', meshIndex: 1, session: '0a1b2c3d4e5f6071' };
const TWO = { address: '10.90.0.2', meshIndex: 2, session: 'ffeeddccbbaa9988' };

function factsOf(local: EspFacts['local'], peer: EspFacts['local'], keys = first.keys): EspFacts {
  return { local, peers: [peer], port: 4_791, owner: 77, keys };
}

function keysOf({ states }: EspObjects, from: string): string[] {
  return states.filter(({ id }) => id.startsWith(`src ${from} `)).map(({ id, key }) => `${id} ${key}`);
}

test('ESP: each node accepts all keys of its peers and sends with those that the peers accept', (t) => {
  const [one, two] = [espObjects(factsOf(ONE, TWO)), espObjects(factsOf(TWO, ONE))];
  t.deepEqual([keysOf(one, TWO.address).length, keysOf(one, ONE.address).length], [3, 2]);
  t.true(new Set(keysOf(two, ONE.address)).isSupersetOf(new Set(keysOf(one, ONE.address))));
  t.true(new Set(keysOf(one, TWO.address)).isSupersetOf(new Set(keysOf(two, TWO.address))));
  const keys = [...one.states, ...two.states].map(({ key }) => key);
  t.is(new Set(keys).size, 6, 'each direction has its own keys');
  const restarted = espObjects(factsOf({ ...ONE, session: '1111111111111111' }, TWO));
  t.true(new Set(keysOf(restarted, ONE.address)).isDisjointFrom(new Set(keysOf(one, ONE.address))));
});

test('ESP: without a key or session there are only policies, which drop all packets', (t) => {
  const { session: _, ...unknown } = TWO;
  t.deepEqual(keysOf(espObjects(factsOf(ONE, unknown)), TWO.address), []);
  const { states, policies } = espObjects(factsOf(ONE, TWO, []));
  t.deepEqual([states.length, policies.size], [0, 2]);
});

test('ESP: a rotation adds the new key, then selects the next one, then deletes the oldest', (t) => {
  const before = espObjects(factsOf(ONE, TWO));
  const after = espObjects(factsOf(ONE, TWO, second.keys));
  const found = { states: before.states, policies: [...before.policies.keys()] };
  const commands = espCommands(after, found, 77);
  t.deepEqual(
    commands.map((command) => command.split(' ').slice(1, 3).join(' ')),
    [...Array(2).fill('state add'), ...Array(2).fill('policy update'), ...Array(2).fill('state delete')],
  );
  const out = commands.find((command) => command.includes('dir out')) ?? '';
  t.regex(out, /proto esp spi 0x001020a1 reqid 77 mode transport$/);
  t.deepEqual(
    espCommands(before, found, 77).filter((command) => command.includes('state')),
    [],
  );
});

test('ESP: the listings of `ip xfrm` are parsed, and objects of other programs ignored', (t) => {
  const states = parseStates(`src 10.90.0.1 dst 10.90.0.2
\tproto esp spi 0x001010a1 reqid 77 mode transport
\treplay-window 0 flag esn
\taead rfc4106(gcm(aes)) 0x0011 128
\tanti-replay esn context:
\t seq-hi 0x0, seq 0x0, oseq-hi 0x0, oseq 0x5
src 10.90.0.2 dst 10.90.0.1
\tproto esp spi 0x00200fff reqid 77 mode transport
\taead rfc4106(gcm(aes)) 0x0022 128
`);
  t.deepEqual(states, [
    { id: 'src 10.90.0.1 dst 10.90.0.2 proto esp spi 0x001010a1', key: '0x0011' },
    { id: 'src 10.90.0.2 dst 10.90.0.1 proto esp spi 0x00200fff', key: '0x0022' },
  ]);
  const policy = (owner: number): string => `src 10.90.0.1/32 dst 10.90.0.2/32 proto udp dport 4791 
\tdir out priority 100 
\ttmpl src 10.90.0.1 dst 10.90.0.2
\t\tproto esp spi 0x001010a1 reqid ${owner} mode transport
`;
  t.deepEqual(parsePolicies(policy(77) + policy(770), 77), [
    'src 10.90.0.1/32 dst 10.90.0.2/32 proto 17 dport 4791 dir out',
  ]);
});
