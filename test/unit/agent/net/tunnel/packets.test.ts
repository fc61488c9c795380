import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import test from 'ava';
import { DerivationLimit } from '#agent/net/tunnel/derivation-limit.ts';
import { Opener } from '#agent/net/tunnel/opener.ts';
import { DATAGRAM, datagramLabel, FRAME } from '#agent/net/tunnel/packet-format.ts';
import { labelsInUse, ReplayMemory } from '#agent/net/tunnel/replay-memory.ts';
import { Sealer } from '#agent/net/tunnel/sealer.ts';
import { type NetworkKeys, PeerSessions, type SessionsModules } from '#agent/net/tunnel/sessions.ts';
import { VirtualClock } from '#test/support/virtual-clock.ts';

const IP = 20;
const TCP = 20;
const SEGMENT = 1_000;
const SEQUENCE = 0xffff_f000;

function keysOf(sendingKey: number, ids: readonly number[]): NetworkKeys {
  return { vni: 4_100, sendingKey, secrets: new Map(ids.map((id) => [id, new Uint8Array(32).fill(id)])) };
}

/** Remembers nothing and limits nothing. */
const MODULES: SessionsModules = {
  memory: { find: () => undefined, keep: (_name, window) => window },
  limit: { take: () => true },
};

/** Two nodes; `datagrams` are on their way. */
class Lab {
  readonly sealer = new Sealer();
  readonly opener = new Opener();
  readonly sender: PeerSessions;
  readonly receiver: PeerSessions;
  readonly frames: Buffer[] = [];

  constructor(keys = keysOf(1, [1, 2]), modules: SessionsModules = MODULES) {
    this.sender = new PeerSessions('10.0.0.1', '10.0.0.2', keys, modules);
    this.receiver = new PeerSessions('10.0.0.2', '10.0.0.1', keys, modules);
  }

  /** Returns the batches of datagrams that the frame becomes. */
  send(frame: Buffer): Buffer[][] {
    const session = this.sender.sending();
    if (session === undefined) return [];
    frame.copy(this.sealer.frame.bytes);
    const batches: Buffer[][] = [];
    this.sealer.seal(session, frame.length, (length, size) => {
      const batch: Buffer[] = [];
      for (let at = 0; at < length; at += size)
        batch.push(Buffer.from(this.sealer.out.bytes.subarray(at, Math.min(at + size, length))));
      batches.push(batch);
    });
    return batches;
  }

  /** Returns whether each datagram was accepted. */
  receive(batch: readonly Buffer[]): boolean[] {
    const accepted = batch.map((datagram) => {
      datagram.copy(this.opener.in.bytes);
      return this.opener.open(this.receiver, 0, datagram.length, (length) =>
        this.frames.push(Buffer.from(this.opener.frame.bytes.subarray(0, length))),
      );
    });
    this.opener.flush();
    return accepted;
  }
}

/** A TCP packet as the kernel passes it to a TAP device: its checksum field has the sum over the pseudo header. */
function tcpFrame(payload: Buffer, segment = SEGMENT): Buffer {
  const frame = Buffer.alloc(FRAME.packet + IP + TCP + payload.length);
  frame[FRAME.flags] = 1;
  frame[FRAME.segmentation] = 1;
  frame.writeUInt16LE(segment, FRAME.segmentSize);
  frame.writeUInt16LE(14 + IP, FRAME.checksumStart);
  frame.writeUInt16LE(16, FRAME.checksumOffset);
  const packet = frame.subarray(FRAME.packet);
  packet[0] = 0x45;
  packet[9] = 6;
  packet.set([10, 0, 1, 11, 10, 0, 1, 21], 12);
  packet.writeUInt32BE(SEQUENCE, IP + 4);
  packet[IP + 12] = 5 << 4;
  packet[IP + 13] = 0x80 | 0x10 | 0x08;
  setLength(packet, IP + TCP + payload.length);
  payload.copy(packet, IP + TCP);
  return frame;
}

function setLength(packet: Buffer, length: number): void {
  packet.writeUInt16BE(length, 2);
  packet.writeUInt16BE(0, 10);
  packet.writeUInt16BE(~sumOf(packet.subarray(0, IP)) & 0xffff, 10);
  packet.writeUInt16BE(pseudoSum(packet), IP + 16);
}

function pseudoSum(packet: Buffer): number {
  const header = Buffer.alloc(12);
  packet.copy(header, 0, 12, 20);
  header[9] = 6;
  header.writeUInt16BE(packet.readUInt16BE(2) - IP, 10);
  return sumOf(header);
}

function sumOf(bytes: Buffer): number {
  let sum = 0;
  for (let at = 0; at < bytes.length; at += 2) sum += bytes.readUInt16BE(at);
  while (sum > 0xffff) sum = (sum & 0xffff) + (sum >>> 16);
  return sum;
}

const TEXT = Buffer.from(Array.from({ length: 64_000 }, (_, i) => (i * 7) % 251));

test('packets: one that needs no segments arrives unchanged, and is unreadable on the way', (t) => {
  const lab = new Lab();
  const frame = tcpFrame(Buffer.from('planted text'));
  frame[FRAME.segmentation] = 0;
  frame.writeUInt16LE(0, FRAME.segmentSize);
  const [batch = []] = lab.send(frame);
  t.is(batch.length, 1);
  // A datagram adds its header and the tag of AES-GCM to an IP packet.
  t.is(batch[0]?.length, frame.length - FRAME.packet + DATAGRAM.content + 16);
  t.false(Buffer.concat(batch).includes('planted'));
  t.deepEqual(lab.receive(batch), [true]);
  t.deepEqual(lab.frames[0]?.subarray(FRAME.packet), frame.subarray(FRAME.packet));
});

test('large packets: are sent in batches of equal datagrams and joined again', (t) => {
  const lab = new Lab();
  const batches = lab.send(tcpFrame(TEXT));
  t.true(batches.length > 1);
  for (const batch of batches) {
    t.true(batch.length <= 64);
    t.is(new Set(batch.slice(0, -1).map(({ length }) => length)).size, 1);
    t.true(lab.receive(batch).every(Boolean));
  }
  t.is(lab.frames.length, batches.length);
  checkStream(t, lab.frames, TEXT.length);
});

test('large packets: if datagrams are lost, the others form valid packets', (t) => {
  const lab = new Lab();
  const lost = new Set([0, 7, 8, 30]);
  for (const batch of lab.send(tcpFrame(TEXT))) lab.receive(batch.filter((_, i) => !lost.has(i)));
  const received = lab.frames.reduce((sum, frame) => sum + frame.length - FRAME.packet - IP - TCP, 0);
  t.true(received < TEXT.length && received > TEXT.length - 10 * SEGMENT);
  checkStream(t, lab.frames, received);
});

/** Checks that each frame has the part of TEXT that its sequence number says, with valid headers. */
function checkStream(t: import('ava').ExecutionContext, frames: readonly Buffer[], total: number): void {
  let bytes = 0;
  for (const frame of frames) {
    const packet = frame.subarray(FRAME.packet);
    const payload = packet.subarray(IP + TCP);
    const offset = (packet.readUInt32BE(IP + 4) - SEQUENCE + 2 ** 32) % 2 ** 32;
    t.true(payload.equals(TEXT.subarray(offset, offset + payload.length)));
    t.is(packet.readUInt16BE(2), packet.length);
    t.is(sumOf(packet.subarray(0, IP)), 0xffff);
    t.is(packet.readUInt16BE(IP + 16) % 0xffff, pseudoSum(packet) % 0xffff);
    t.is((packet.readUInt8(IP + 13) & 0x80) !== 0, offset === 0);
    t.is((packet.readUInt8(IP + 13) & 0x08) !== 0, offset + payload.length === TEXT.length);
    t.is(frame[FRAME.segmentation], payload.length > SEGMENT ? 1 : 0);
    bytes += payload.length;
  }
  t.is(bytes, total);
}

test('datagrams: changed, repeated, shortened and foreign ones are dropped', (t) => {
  const lab = new Lab();
  const [batch = []] = lab.send(tcpFrame(TEXT.subarray(0, 5_000)));
  const [first, second, third] = batch as [Buffer, Buffer, Buffer];
  const changed = Buffer.from(second);
  changed.writeUInt8(changed.readUInt8(DATAGRAM.content + 50) ^ 1, DATAGRAM.content + 50);
  t.deepEqual(lab.receive([first, first, changed, second, third.subarray(0, 600), third.subarray(0, 30)]), [
    true,
    false,
    false,
    true,
    false,
    false,
  ]);
  const other = new Lab(keysOf(1, [1]));
  t.deepEqual(other.receive([first]), [true]);
  const returned = new PeerSessions('10.0.0.1', '10.0.0.2', keysOf(1, [1]), MODULES);
  first.copy(lab.opener.in.bytes);
  t.false(
    lab.opener.open(returned, 0, first.length, () => t.fail()),
    'a node must not accept its own packets',
  );
});

test('keys: the new key is used at once, and old ones are accepted until they are removed', (t) => {
  const lab = new Lab(keysOf(1, [1, 2]));
  const frame = tcpFrame(TEXT.subarray(0, 2_000));
  const [old = []] = lab.send(frame);
  const [late = []] = lab.send(frame);
  lab.sender.changeKeys(keysOf(2, [1, 2, 3]));
  const [fresh = []] = lab.send(frame);
  t.deepEqual([old[0]?.[0], fresh[0]?.[0]], [1, 2]);
  t.deepEqual(lab.receive([...old, ...fresh]), [true, true, true, true]);
  lab.receiver.changeKeys(keysOf(2, [2, 3]));
  t.deepEqual(lab.receive(late), [false, false]);
  t.deepEqual(lab.receive(lab.send(frame).flat()), [true, true]);
});

test('sessions: a restarted node has other keys, and each direction and network has its own', (t) => {
  const frame = tcpFrame(TEXT.subarray(0, 900));
  const ciphertexts = [new Lab(), new Lab()].map((lab) => {
    const [datagram] = lab.send(frame).flat();
    return datagram?.toString('hex');
  });
  t.not(ciphertexts[0], ciphertexts[1]);
  t.is(new Lab(keysOf(9, [1])).send(frame).length, 0, 'nothing is sent without a key');
});

test('restarted receiver: refuses what was accepted before, and accepts later datagrams of the same session', (t) => {
  const path = join(mkdtempSync(join(tmpdir(), 'shoal-test-replay-')), 'replay');
  t.teardown(() => rmSync(dirname(path), { recursive: true }));
  const labWith = (memory: ReplayMemory) => new Lab(keysOf(1, [1]), { ...MODULES, memory });
  const memory = new ReplayMemory(path);
  const before = labWith(memory);
  const frame = tcpFrame(TEXT.subarray(0, 3_000));
  const [old = [], later = []] = [before.send(frame).flat(), before.send(frame).flat()];
  t.deepEqual(before.receive(old), [true, true, true]);
  const after = labWith(new ReplayMemory(path));
  t.deepEqual(after.receive([...old, ...later, ...later]), [
    false,
    false,
    false,
    true,
    true,
    true,
    false,
    false,
    false,
  ]);
  const cleared = new ReplayMemory(path);
  cleared.retain(() => false);
  t.deepEqual(
    labWith(new ReplayMemory(path)).receive(old),
    [true, true, true],
    'sessions of removed keys are forgotten',
  );
});

test('unknown sessions: beyond the limit, no key is derived for them, and known ones continue', async (t) => {
  const clock = new VirtualClock();
  const limit = new DerivationLimit(clock);
  const lab = new Lab(keysOf(1, [1]), { ...MODULES, limit });
  const frame = tcpFrame(TEXT.subarray(0, 900));
  t.deepEqual(lab.receive(lab.send(frame).flat()), [true]);
  while (limit.take());
  const other = new Lab(keysOf(1, [1]));
  const fresh = other.send(frame).flat();
  t.deepEqual(lab.receive(fresh), [false]);
  t.deepEqual(lab.receive(lab.send(frame).flat()), [true]);
  await clock.advance(1);
  t.deepEqual(lab.receive(fresh), [true]);
});

test('remembered sessions: end when their key is replaced, not while their network is absent', (t) => {
  const isInUse = labelsInUse([{ vni: 4_100, keys: [{ id: 2, secret: '' }] }]);
  t.deepEqual([datagramLabel(2, 4_100), datagramLabel(1, 4_100), datagramLabel(1, 4_101)].map(isInUse), [
    true,
    false,
    true,
  ]);
});
