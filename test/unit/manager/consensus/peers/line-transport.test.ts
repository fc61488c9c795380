import test from 'ava';
import { type Message, MessageType } from 'raft-ts';
import { createKeys } from '#manager/consensus/log/keys.ts';
import { NO_MEMBERSHIP, type Peer } from '#manager/consensus/log/membership.ts';
import { encodeBatch } from '#manager/consensus/peers/batch-frame.ts';
import { LineTransport } from '#manager/consensus/peers/line-transport.ts';
import { REMOVED_MESSAGE, type TransportEvents } from '#manager/consensus/peers/transport.ts';
import { encodeFrame } from '#manager/consensus/peers/wire.ts';
import { ReceivedSnapshots } from '#manager/consensus/snapshots/received-snapshots.ts';
import { type SnapshotInfo, snapshotOf } from '#manager/consensus/snapshots/snapshot-info.ts';
import { SnapshotStore } from '#manager/consensus/snapshots/snapshot-store.ts';
import { ShoalError } from '#proto/base/errors.ts';
import { nullLog } from '#proto/base/log.ts';
import { seededRandom } from '#proto/base/random.ts';
import type { NodeId } from '#proto/types/ids.ts';
import { SHOAL_VERSION } from '#proto/types/version.ts';
import { VirtualClock } from '#test/support/virtual-clock.ts';
import { MemoryLines } from '../support/memory-lines.ts';
import { SimDisk } from '../support/sim-disk.ts';

/** One end of a transport, and the callbacks it received. */
class End {
  readonly received: Message[] = [];
  readonly unreachable: number[] = [];
  readonly ended: number[] = [];
  readonly sent: [number, boolean][] = [];
  removed = 0;
  refuse: Error | undefined;
  readonly peer: Peer;
  readonly snapshots: SnapshotStore;
  readonly transport: LineTransport;

  constructor(world: World, raftId: number, certificate = `n${raftId}`) {
    this.peer = peer(raftId);
    const disk = new SimDisk();
    disk.makeDirectory('state');
    const keys = createKeys(disk, 'state', world.random);
    this.snapshots = new SnapshotStore({ directory: 'state/s', keep: 2 }, { ...world, disk, keys });
    const intake = new ReceivedSnapshots(this.snapshots);
    const events: TransportEvents = {
      admit: () => {
        if (this.refuse !== undefined) throw this.refuse;
      },
      received: (messages) => void this.received.push(...messages),
      unreachable: (id) => void this.unreachable.push(id),
      lineEnded: (id) => void this.ended.push(id),
      snapshotSent: (id, ok) => void this.sent.push([id, ok]),
      openSnapshot: (info) => this.snapshots.read(info),
      receiveSnapshot: (info) =>
        intake.receive(info, (message) => {
          intake.install(info);
          this.received.push(message);
        }),
      removed: () => {
        this.removed += 1;
      },
    };
    this.transport = new LineTransport(this.peer, events, {
      ...world,
      server: world.lines.server(this.peer.raftAddr),
      lines: world.lines.dialer(certificate),
    });
  }

  texts(): string[] {
    return this.received.map((message) => Buffer.from(message.context ?? []).toString());
  }
}

class World {
  readonly clock = new VirtualClock();
  readonly random = seededRandom(3);
  readonly lines = new MemoryLines();
  readonly log = nullLog;

  /** Two connected members that know each other. */
  async pair(): Promise<[End, End]> {
    const ends: [End, End] = [new End(this, 1), new End(this, 2)];
    for (const end of ends) end.transport.setPeers([peer(1), peer(2)]);
    await this.clock.advance(50);
    return ends;
  }
}

function peer(raftId: number): Peer {
  const nodeId = `n${raftId}` as NodeId;
  return { raftId, nodeId, raftAddr: `m${raftId}:1`, controlAddr: `m${raftId}:2` };
}

function message(to: number, from: number, text: string): Message {
  return { type: MessageType.App, to, from, term: 1, context: Buffer.from(text) };
}

test('transport: messages arrive in the order sent, over one line', async (t) => {
  const world = new World();
  const [one, two] = await world.pair();
  const opened = world.lines.opened;
  const texts = Array.from({ length: 50 }, (_, at) => `t${at}`);
  for (const text of texts) one.transport.send(message(2, 1, text));
  await world.clock.advance(1);
  t.deepEqual(two.texts(), texts);
  t.is(world.lines.opened, opened);
});

/** Connects to member 2 as member 1 of another release, and sends one message. */
async function sendAs(world: World, release: string, text: string): Promise<void> {
  const events = { frame: () => undefined, ended: () => undefined };
  const line = await world.lines.dialer('n1').dial('m2:1', 'manager', events, new AbortController().signal);
  line.send(encodeFrame({ batch: { sender: peer(1), release } }));
  line.send(encodeBatch([message(2, 1, text)]));
  await world.clock.advance(1);
}

test('transport: no message passes to or from a manager that is more than one release away', async (t) => {
  const world = new World();
  const two = new End(world, 2);
  two.transport.setPeers([peer(1), peer(2)]);
  await sendAs(world, '0.99.0', 'too new');
  two.unreachable.length = 0;
  two.transport.send(message(1, 2, 'answer'));
  t.deepEqual(two.unreachable, [1]);
  await sendAs(world, '', 'unknown');
  two.transport.setReleases(new Map([['n1', '0.5.0']]));
  await world.clock.advance(1);
  t.false(two.transport.hears(1));
  await sendAs(world, '', 'too old');
  await sendAs(world, SHOAL_VERSION, 'upgraded');
  t.deepEqual(two.texts(), ['unknown', 'upgraded']);
});

test('transport: all fields of a message arrive', async (t) => {
  const world = new World();
  const [one, two] = await world.pair();
  const entries = [{ type: 0 as const, term: 3, index: 8, data: Buffer.from('data') }];
  const sent = { ...message(2, 1, 'c'), logTerm: 2, index: 7, commit: 6, entries };
  one.transport.send(sent);
  await world.clock.advance(1);
  const [received] = two.received as [Message];
  t.like(received, { type: sent.type, to: 2, from: 1, term: 1, logTerm: 2, index: 7, commit: 6 });
  t.deepEqual(
    received.entries?.map((entry) => ({ ...entry, data: Buffer.from(entry.data).toString() })),
    [{ type: 0, term: 3, index: 8, data: 'data' }],
  );
});

test('transport: a broken line is reported on both sides and opened again', async (t) => {
  const world = new World();
  const [one, two] = await world.pair();
  world.lines.break('m2:1');
  await world.clock.advance(5);
  t.deepEqual(two.ended, [1]);
  t.true(one.unreachable.includes(2));
  await world.clock.advance(50);
  one.transport.send(message(2, 1, 'again'));
  await world.clock.advance(1);
  t.deepEqual(two.texts(), ['again']);
  t.deepEqual(two.ended, [1]);
});

test('transport: messages to a member that is down are dropped and reported', async (t) => {
  const world = new World();
  const one = new End(world, 1);
  one.transport.setPeers([peer(1), peer(2)]);
  await world.clock.advance(5);
  one.unreachable.length = 0;
  one.transport.send(message(2, 1, 'lost'));
  t.deepEqual(one.unreachable, [2]);
});

test('transport: the queue for a slow member is limited, further messages are dropped and reported', async (t) => {
  const world = new World();
  const [one, two] = await world.pair();
  for (let count = 0; count < 2_000; count += 1) one.transport.send(message(2, 1, 'x'));
  t.true(one.unreachable.length > 1_000);
  await world.clock.advance(1);
  t.is(two.received.length + one.unreachable.length, 2_000);
});

test('transport: a peer that is not in the log yet announces its address', async (t) => {
  const world = new World();
  const [stranger, two] = [new End(world, 7), new End(world, 2)];
  stranger.transport.setPeers([peer(2), peer(7)]);
  await world.clock.advance(50);
  two.transport.send(message(7, 2, 'answer'));
  await world.clock.advance(50);
  two.transport.send(message(7, 2, 'answer'));
  await world.clock.advance(1);
  t.true(stranger.texts().includes('answer'));
});

test('transport: a certificate is accepted for its own node only', async (t) => {
  const world = new World();
  const liar = new End(world, 1, 'n9');
  const two = new End(world, 2);
  liar.transport.setPeers([peer(1), peer(2)]);
  await world.clock.advance(50);
  liar.transport.send(message(2, 1, 'lie'));
  await world.clock.advance(50);
  t.deepEqual(two.received, []);
  t.true(liar.unreachable.length > 0);
});

test('transport: a message with another sender id is ignored', async (t) => {
  const world = new World();
  const [one, two] = await world.pair();
  one.transport.send(message(2, 3, 'forged'));
  one.transport.send(message(2, 1, 'own'));
  await world.clock.advance(1);
  t.deepEqual(two.texts(), ['own']);
});

test('transport: a removed member is refused as removed', async (t) => {
  const world = new World();
  const [one, two] = await world.pair();
  two.refuse = new ShoalError('FORBIDDEN', REMOVED_MESSAGE);
  world.lines.break('m2:1');
  await world.clock.advance(50);
  t.true(one.removed > 0);
  t.is(two.removed, 0);
});

test('transport: a member removed before its first message connects first, and is refused as removed', async (t) => {
  const world = new World();
  const [newcomer, two] = [new End(world, 7), new End(world, 2)];
  two.refuse = new ShoalError('FORBIDDEN', REMOVED_MESSAGE);
  newcomer.transport.introduce(peer(2));
  await world.clock.advance(50);
  t.true(newcomer.removed > 0);
});

test('transport: a connected member is informed of its removal', async (t) => {
  const world = new World();
  const [one, two] = await world.pair();
  two.transport.setPeers([peer(2)]);
  two.refuse = new ShoalError('FORBIDDEN', REMOVED_MESSAGE);
  one.transport.send(message(2, 1, 'still here'));
  await world.clock.advance(50);
  t.deepEqual(two.received, []);
  t.true(one.removed > 0);
});

test('transport: after a stop it sends nothing, and no line stays open', async (t) => {
  const world = new World();
  const [one, two] = await world.pair();
  await one.transport[Symbol.asyncDispose]();
  await world.clock.advance(50);
  t.deepEqual(two.ended, [1]);
  const { unreachable, ended } = one;
  const before = [unreachable.length, ended.length];
  one.transport.send(message(2, 1, 'x'));
  await world.clock.advance(500);
  t.deepEqual([unreachable.length, ended.length], before);
  t.deepEqual(two.received, []);
});

const INFO: SnapshotInfo = {
  index: 100,
  term: 4,
  membership: {
    ...NO_MEMBERSHIP,
    peers: [peer(1)],
    confState: { ...NO_MEMBERSHIP.confState, voters: [1, 2] },
    nextRaftId: 3,
  },
};

function writeSnapshot(end: End, pieces: number): void {
  const writer = end.snapshots.create(INFO);
  for (let piece = 0; piece < pieces; piece += 1) writer.write(Buffer.alloc(1000, piece));
  writer.commit();
}

function announcement(): Message {
  return { type: MessageType.Snap, to: 2, from: 1, term: 4, snapshot: snapshotOf(INFO) };
}

function pieceCount(end: End): number {
  const reader = end.snapshots.read(INFO);
  let count = 0;
  for (let piece = reader.next(); piece !== undefined; piece = reader.next())
    count += piece.every((byte) => byte === count) ? 1 : 0;
  reader.close();
  return count;
}

test('snapshot: announced to Raft only once it is complete, with its membership', async (t) => {
  const world = new World();
  const [one, two] = await world.pair();
  writeSnapshot(one, 10);
  one.transport.send(announcement());
  await world.clock.advance(100);
  t.deepEqual(one.sent, [[2, true]]);
  t.is(pieceCount(two), 10);
  t.deepEqual(two.snapshots.latest, INFO);
  t.is(two.received[0]?.type, MessageType.Snap);
});

test('snapshot on a line: an interrupted transfer continues where it stopped', async (t) => {
  const world = new World();
  const [one, two] = await world.pair();
  writeSnapshot(one, 10);
  // The first frame, which asks where to start, and four pieces.
  world.lines.breakAfter.set('m2:1', 5);
  one.transport.send(announcement());
  await world.clock.advance(500);
  t.deepEqual(one.sent, [[2, true]]);
  t.is(pieceCount(two), 10);
  t.true(world.lines.bytes < 11_000, 'no piece was sent twice');
});

test('snapshot: the transfer to an unresponsive member fails after several attempts', async (t) => {
  const world = new World();
  const one = new End(world, 1);
  one.transport.setPeers([peer(1), peer(2)]);
  writeSnapshot(one, 1);
  one.transport.send(announcement());
  await world.clock.advance(10_000);
  t.deepEqual(one.sent, [[2, false]]);
});
