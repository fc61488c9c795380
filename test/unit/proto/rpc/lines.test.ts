import { getEventListeners } from 'node:events';
import { connect } from 'node:net';
import { text } from 'node:stream/consumers';
import test from 'ava';
import { systemClock } from '#proto/base/clock.ts';
import { nullLog } from '#proto/base/log.ts';
import { HeldIdentity } from '#proto/rpc/identity.ts';
import type { Line } from '#proto/rpc/line.ts';
import { listenLines, peerLineDialer } from '#proto/rpc/lines.ts';
import type { IdentitySource } from '#proto/rpc/types.ts';
import { repeatUntil } from '#test/support/wait-for.ts';
import { type TestCa, type TestNode, testCa } from '../../../support/certificates.ts';
import { VirtualClock } from '../../../support/virtual-clock.ts';

/** Records the events of one end of a line. */
class Heard {
  readonly frames: Buffer[] = [];
  readonly ended = Promise.withResolvers<Error | undefined>();
  drains = 0;
  #changed = Promise.withResolvers<void>();

  readonly events = {
    frame: (content: Buffer): void => {
      this.frames.push(Buffer.from(content));
      this.#tell();
    },
    drained: (): void => {
      this.drains += 1;
      this.#tell();
    },
    ended: (error?: Error): void => this.ended.resolve(error),
  };

  async until(condition: () => boolean): Promise<void> {
    await repeatUntil(condition, () => this.#changed.promise);
  }

  #tell(): void {
    const changed = this.#changed;
    this.#changed = Promise.withResolvers<void>();
    changed.resolve();
  }
}

interface Wire extends AsyncDisposable {
  readonly addr: string;
  /** Accepted lines with their recorded events. */
  readonly arrived: { readonly line: Line; readonly heard: Heard }[];
  dial(identity: IdentitySource, heard?: Heard, signal?: AbortSignal): Promise<Line>;
}

let ca: TestCa;
let manager: TestNode;
let worker: TestNode;
test.before(async () => {
  ca = await testCa();
  manager = await ca.node('manager');
  worker = await ca.node('worker');
});

const never = new AbortController().signal;

async function wire(
  node: TestNode = manager,
  clock: Pick<VirtualClock, 'timer'> = systemClock,
): Promise<Wire> {
  const modules = { identity: node.identity, clock, log: nullLog };
  const server = await listenLines({ host: '127.0.0.1', port: 0 }, modules);
  const arrived: Wire['arrived'] = [];
  server.accept((line) => {
    const heard = new Heard();
    arrived.push({ line, heard });
    return heard.events;
  });
  const addr = `127.0.0.1:${server.port}`;
  return {
    addr,
    arrived,
    dial: (identity, heard = new Heard(), signal = never) =>
      peerLineDialer({ identity, clock }).dial(addr, 'manager', heard.events, signal),
    [Symbol.asyncDispose]: () => server[Symbol.asyncDispose](),
  };
}

/** Opens a line, waits for the first frame of its peer, and returns both ends. */
async function talk(net: Wire, heard = new Heard()) {
  const line = await net.dial(manager.identity, heard);
  line.send(Buffer.from('hello'));
  await repeatUntil(
    () => (net.arrived[0]?.heard.frames.length ?? 0) > 0,
    () => systemClock.sleep(1),
  );
  return { line, heard, there: net.arrived[0] as Wire['arrived'][number] };
}

test("line: frames pass in both directions in order, and both ends know their peer's identity", async (t) => {
  await using net = await wire();
  const { line, heard, there } = await talk(net);
  t.is(line.peer.nodeId, manager.nodeId);
  t.deepEqual(there.line.peer, { nodeId: manager.nodeId, role: 'manager', clusterId: manager.clusterId });
  for (let count = 0; count < 100; count += 1) there.line.send(Buffer.alloc(count * 500, count));
  line.send(Buffer.from('answer me'));
  await heard.until(() => heard.frames.length === 99);
  t.true(heard.frames.every((frame, at) => frame.length === (at + 1) * 500 && frame[0] === at + 1));
});

test('line: a worker is refused', async (t) => {
  await using net = await wire();
  const heard = new Heard();
  await net.dial(worker.identity, heard).catch((error: Error) => heard.events.ended(error));
  await heard.ended.promise;
  t.deepEqual(net.arrived, []);
});

test('line: a manager of another swarm is refused by both ends', async (t) => {
  await using net = await wire();
  const stranger = await (await testCa()).node('manager');
  await t.throwsAsync(net.dial(stranger.identity));
  const sameRoot = new HeldIdentity({ ...stranger.identity.current(), roots: ca.root.certificate });
  await t.throwsAsync(net.dial(sameRoot), { message: /another swarm/ });
  t.deepEqual(net.arrived, []);
});

test('line: a dialer that expects a manager refuses a worker', async (t) => {
  await using net = await wire(worker);
  await t.throwsAsync(net.dial(manager.identity), { message: /expected a manager/ });
});

test('line: closed if the server has no handler', async (t) => {
  const modules = { identity: manager.identity, clock: systemClock, log: nullLog };
  await using server = await listenLines({ host: '127.0.0.1', port: 0 }, modules);
  const heard = new Heard();
  const addr = `127.0.0.1:${server.port}`;
  await peerLineDialer(modules).dial(addr, 'manager', heard.events, never);
  t.is(await heard.ended.promise.then(() => 'closed'), 'closed');
});

test('line: frames sent before the end arrive, and each end is notified once', async (t) => {
  // On a busy machine the data needs longer than the time after which a line is closed.
  await using net = await wire(manager, new VirtualClock());
  const { line, heard, there } = await talk(net);
  line.send(Buffer.alloc(3_000_000, 7));
  line.end();
  await Promise.all([there.heard.ended.promise, heard.ended.promise]);
  t.is(there.heard.frames.at(-1)?.length, 3_000_000);
});

test('line: closed when its signal aborts, also during the connection setup', async (t) => {
  await using net = await wire();
  const stop = new AbortController();
  const heard = new Heard();
  const line = await net.dial(manager.identity, heard, stop.signal);
  const opening = net.dial(manager.identity, new Heard(), stop.signal);
  stop.abort(new Error('enough'));
  await t.throwsAsync(opening, { message: 'enough' });
  await heard.ended.promise;
  line.send(Buffer.from('nobody hears this, and it does no harm'));
});

test('line: a closed line leaves no listener on its signal', async (t) => {
  await using net = await wire();
  const stop = new AbortController();
  const [ended, refused] = [new Heard(), new Heard()];
  const line = await net.dial(manager.identity, ended, stop.signal);
  line.end();
  await ended.ended.promise;
  await using workers = await wire(worker);
  await t.throwsAsync(workers.dial(manager.identity, refused, stop.signal));
  await repeatUntil(
    () => getEventListeners(stop.signal, 'abort').length === 0,
    () => systemClock.sleep(1),
  );
  t.pass();
});

test('line: reports when all sent data has left the process', async (t) => {
  await using net = await wire();
  const { line, heard } = await talk(net);
  line.send(Buffer.alloc(4_000_000));
  t.true(line.unsentBytes > 0);
  await heard.until(() => heard.drains > 0);
  t.is(line.unsentBytes, 0);
});

test('line: an exception in the frame handler closes it', async (t) => {
  await using net = await wire();
  const heard = new Heard();
  const events = {
    ...heard.events,
    frame: () => {
      throw new Error('not for me');
    },
  };
  const modules = { identity: manager.identity, clock: systemClock };
  await peerLineDialer(modules).dial(net.addr, 'manager', events, never);
  await repeatUntil(
    () => net.arrived.length > 0,
    () => systemClock.sleep(1),
  );
  net.arrived[0]?.line.send(Buffer.from('x'));
  t.is((await heard.ended.promise)?.message, 'not for me');
});

test('line: new lines use a renewed certificate, existing ones continue', async (t) => {
  const renewed = await ca.node('manager');
  const held = new HeldIdentity(manager.identity.current());
  await using net = await wire({ ...manager, identity: held });
  const { line, there } = await talk(net);
  held.set(renewed.identity.current());
  t.is((await net.dial(manager.identity)).peer.nodeId, renewed.nodeId);
  line.send(Buffer.from('still here'));
  await there.heard.until(() => there.heard.frames.length === 2);
});

test('line: closed after its peer was silent for too long', async (t) => {
  const clock = new VirtualClock();
  await using net = await wire(manager, clock);
  const modules = { identity: manager.identity, clock: { timer: () => () => undefined } };
  const heard = new Heard();
  await peerLineDialer(modules).dial(net.addr, 'manager', heard.events, never);
  await repeatUntil(
    () => net.arrived.length > 0,
    () => systemClock.sleep(1),
  );
  await clock.advance(60_000);
  const error = await net.arrived[0]?.heard.ended.promise;
  t.is(error?.message, 'connection timed out: no data received');
  await heard.ended.promise;
});

test('listen: a port in use fails with an error that names it', async (t) => {
  const modules = { identity: manager.identity, clock: systemClock, log: nullLog };
  await using server = await listenLines({ host: '127.0.0.1', port: 0 }, modules);
  const error = await t.throwsAsync(listenLines({ host: '127.0.0.1', port: server.port }, modules));
  t.regex(error?.message ?? '', /^can't listen on 127\.0\.0\.1:\d+: .*EADDRINUSE/);
});

test('line: a connection that never begins its handshake is closed', async (t) => {
  await using server = await wire();
  await using silent = connect(Number(server.addr.split(':')[1]), '127.0.0.1');
  t.is(await text(silent), '');
});
