import { IncomingMessage } from 'node:http';
import { Socket } from 'node:net';
import test from 'ava';
import { Gate } from '#deploy/node/access/gate.ts';
import { AnonymousConnections } from '#deploy/node/access/port.ts';
import type { Caller } from '#proto/types/access/caller.ts';
import { VirtualClock } from '#test/support/virtual-clock.ts';
import { inDefault, LoginLab } from './lab.ts';

function gateOf({ api }: LoginLab, warnings: string[] = []): Gate {
  return new Gate({
    manager: api.manager,
    clock: api.opened.clock,
    log: { warn: (message) => void warnings.push(message) },
  });
}

/** Begins a request that stays open. */
async function open(
  gate: Gate,
  token: string,
): Promise<{ readonly socket: Socket; readonly caller: Caller }> {
  const socket = new Socket();
  const message = Object.assign(new IncomingMessage(socket), {
    url: '/events',
    headers: { authorization: `Bearer ${token}` },
  });
  return { socket, caller: await gate.callerOf(() => undefined)(message, new AbortController().signal) };
}

/** Returns a token of the user ann, who is an operator. It lasts a minute. */
async function tokenOfAnn(lab: LoginLab): Promise<string> {
  const body = { Name: 'ci', LifetimeSeconds: 60, ...inDefault('operator') };
  return (await lab.must('POST', '/tokens', body, await lab.user('ann', 'operator'))).Code;
}

const ENDS: Readonly<Record<string, (lab: LoginLab) => Promise<unknown>>> = {
  'its token is revoked': (lab) => lab.must('DELETE', '/credentials/ann%2Fci'),
  'its user is removed': (lab) => lab.must('DELETE', '/users/ann'),
  'its user loses a role': (lab) => lab.must('POST', '/users/ann/roles', inDefault('deployer')),
  'its token expires': (lab) => lab.api.opened.clock.advance(60_500),
};

for (const [when, end] of Object.entries(ENDS))
  test(`an open request ends when ${when}; others stay`, async (t) => {
    await using lab = await LoginLab.open();
    using gate = gateOf(lab);
    const ofAnn = await open(gate, await tokenOfAnn(lab));
    const other = await open(
      gate,
      (await lab.must('POST', '/tokens', { Name: 'other', Administrator: true })).Code,
    );
    t.deepEqual([ofAnn.caller.name, ofAnn.socket.destroyed], ['token:ann/ci', false]);
    await end(lab);
    t.deepEqual([ofAnn.socket.destroyed, other.socket.destroyed], [true, false]);
  });

test('no credential is valid while the port is off', async (t) => {
  await using lab = await LoginLab.open();
  using gate = gateOf(lab);
  const token = await tokenOfAnn(lab);
  const { socket } = await open(gate, token);
  await lab.must('POST', '/port/disable');
  t.true(socket.destroyed);
  t.is((await open(gate, token)).caller.name, 'anonymous');
});

test('without a leader, new requests are refused, and open ones outlast an election only', async (t) => {
  await using lab = await LoginLab.open();
  const warnings: string[] = [];
  using gate = gateOf(lab, warnings);
  const { log, clock } = lab.api.opened;
  const token = await tokenOfAnn(lab);
  const { socket } = await open(gate, token);
  log.loseLeadership();
  await t.throwsAsync(open(gate, token), { code: 'UNAVAILABLE', message: /cannot check credentials/ });
  await clock.advance(4_000);
  t.false(socket.destroyed);
  await clock.advance(1_000);
  t.true(socket.destroyed);
  t.regex(warnings.join(), /no leader confirms their credentials/);
});

test('a stall of the daemon does not count as time without a leader', async (t) => {
  await using lab = await LoginLab.open();
  using gate = gateOf(lab);
  const { log, clock } = lab.api.opened;
  const { socket } = await open(gate, await tokenOfAnn(lab));
  await clock.advance(20_000);
  const unstalledMs = clock.monotonicMs.bind(clock);
  clock.monotonicMs = () => unstalledMs() + 10_000;
  log.loseLeadership();
  await clock.advance(4_000);
  t.false(socket.destroyed);
  await clock.advance(1_000);
  t.true(socket.destroyed);
});

test('connections without a credential: the oldest gives way, and all end after 30 seconds', async (t) => {
  const clock = new VirtualClock();
  const connections = new AnonymousConnections(clock);
  const connect = (remotePort: number): Socket => {
    const socket = Object.defineProperties(new Socket(), {
      remoteAddress: { value: '192.0.2.1' },
      remotePort: { value: remotePort },
    });
    connections.add(socket);
    return socket;
  };
  const known = connect(1_000);
  connections.release(known);
  const sockets = Array.from({ length: 129 }, (_, port) => connect(port));
  t.deepEqual(
    sockets.filter(({ destroyed }) => destroyed),
    sockets.slice(0, 1),
  );
  await clock.advance(30_000);
  t.true(sockets.every(({ destroyed }) => destroyed));
  t.false(known.destroyed);
});

test('connections without a credential: a stall of the daemon does not count against them', async (t) => {
  const clock = new VirtualClock();
  const socket = Object.defineProperty(new Socket(), 'remoteAddress', { value: '192.0.2.1' });
  new AnonymousConnections(clock).add(socket);
  await clock.stall(60_000);
  t.false(socket.destroyed);
  await clock.advance(30_000);
  t.true(socket.destroyed);
});
