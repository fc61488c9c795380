import dgram from 'node:dgram';
import { once } from 'node:events';
import { closeSync, mkdtempSync, rmSync } from 'node:fs';
import net from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'ava';
import { receiveDescriptors } from '#agent/core/linux/descriptors.ts';
import { rawSocket, SOCKET_CONSTANTS, unixAddress } from '#agent/core/linux/sys.ts';
import { Resolver } from '#agent/net/dns/resolver.ts';
import type { PassedDescriptor } from '#deploy/node/passed-descriptors.ts';
import { serviceSocketStore } from '#deploy/node/service-manager.ts';
import { nullLog } from '#proto/base/log.ts';
import { freePort } from '#test/support/free-port.ts';

const ADDRESS = '127.0.0.1';
const QUERIES = 50;

/** Receives what the daemon stores, as systemd does. */
class ServiceManager implements Disposable {
  readonly #folder = mkdtempSync(join(tmpdir(), 'shoal-test-notify-'));
  readonly address = join(this.#folder, 'notify');
  readonly #socket = rawSocket.open(
    SOCKET_CONSTANTS.AF_UNIX,
    SOCKET_CONSTANTS.DGRAM | SOCKET_CONSTANTS.CLOEXEC,
    0,
  );

  constructor() {
    rawSocket.bind(this.#socket, unixAddress(this.address));
  }

  /** Returns the descriptors of the next message; undefined if there is none. */
  stored(): number[] | undefined {
    return receiveDescriptors(this.#socket, 64);
  }

  [Symbol.dispose](): void {
    closeSync(this.#socket);
    rmSync(this.#folder, { recursive: true });
  }
}

test('DNS queries wait while the daemon restarts, and the next daemon answers them', async (t) => {
  using manager = new ServiceManager();
  const queries = { answer: async (query: Buffer) => query };
  const opts = { address: ADDRESS, ports: [await freePort()] };
  const open = (passed: readonly PassedDescriptor[]): Promise<Resolver> => {
    const socketStore = serviceSocketStore(nullLog, manager.address, passed);
    return Resolver.open(opts, { queries, log: nullLog, socketStore });
  };
  const first = await open([]);
  const { port } = first;
  await first[Symbol.asyncDispose]();
  const tcp = manager.stored() ?? [];
  const udp = manager.stored() ?? [];
  t.deepEqual([tcp.length, udp.length], [1, 31]);

  const client = dgram.createSocket('udp4');
  // A connected socket reports a refused datagram as an error.
  client.connect(port, ADDRESS);
  await once(client, 'connect');
  const answers: string[] = [];
  const answered = new Promise<void>((resolve, reject) => {
    client.on('error', reject);
    client.on('message', (answer) => {
      if (answers.push(answer.toString()) === QUERIES) resolve();
    });
  });
  const sent = Array.from({ length: QUERIES }, (_, i) => `query ${i}`);
  for (const query of sent) client.send(query);
  const stream = net.connect(port, ADDRESS);
  stream.write('\0\x05query');
  await once(stream, 'connect');

  const passed = [
    ...tcp.map((fd) => ({ fd, name: 'stored-dns-tcp' })),
    ...udp.map((fd) => ({ fd, name: 'stored-dns-udp' })),
  ];
  await using second = await open(passed);
  t.is(second.port, port);
  await answered;
  t.deepEqual(answers, sent);
  t.is(String((await once(stream, 'data'))[0]), '\0\x05query');
  t.is(manager.stored(), undefined, 'the sockets are stored already');
  stream.destroy();
  client.close();
});
