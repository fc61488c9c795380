import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { type AddressInfo, createServer, type Server, type Socket } from 'node:net';
import { join } from 'node:path';
import { createServer as createTlsServer } from 'node:tls';
import test, { type ExecutionContext } from 'ava';
import { isAlive } from '#agent/core/linux/processes/process.ts';
import { streamOf } from '#agent/core/linux/processes/raw-stream.ts';
import { rawSocket, SOCKET_CONSTANTS, unixAddress } from '#agent/core/linux/sys.ts';
import { testCa } from '#test/support/certificates.ts';
import { EngineLab } from '#test/support/engine/engine-lab.ts';
import { waitFor } from '#test/support/wait-for.ts';

function syslog(address: string, more: Record<string, string> = {}) {
  return { LogConfig: { Type: 'syslog', Config: { 'syslog-address': address, tag: '{{.Name}}', ...more } } };
}

/** A server that keeps what its clients send. */
class Receiver {
  text = '';
  readonly #clients = new Set<Socket>();
  readonly accept = (socket: Socket) => {
    this.#clients.add(socket.on('error', () => undefined));
    socket.on('data', (data) => (this.text += data.toString()));
  };

  async listen(t: ExecutionContext, server: Server, at: { path: string } | { host: string; port: number }) {
    t.teardown(() => this.close(server));
    await once(server.listen(at), 'listening');
    return (server.address() as AddressInfo).port;
  }

  close(server: Server) {
    server.close();
    for (const client of this.#clients) client.destroy();
  }

  /** Returns the texts of the messages when there are `count`. */
  lines(count: number): Promise<string[]> {
    return waitFor(`${count} lines`, () => {
      const lines = [...this.text.matchAll(/\]: (.*)\n/g)].map(([, line]) => line ?? '');
      return lines.length >= count && lines;
    });
  }
}

function receiveDatagrams(t: ExecutionContext, path: string, receive: (data: Buffer) => void): void {
  const { AF_UNIX, NONBLOCK, CLOEXEC } = SOCKET_CONSTANTS;
  const fd = rawSocket.open(AF_UNIX, SOCKET_CONSTANTS.DGRAM | NONBLOCK | CLOEXEC, 0);
  rawSocket.bind(fd, unixAddress(path));
  const socket = streamOf(fd).on('data', receive);
  t.teardown(() => void socket.destroy());
}

test('journald gets each line with the fields of its container, also of one that is removed at once', async (t) => {
  await using lab = await EngineLab.open('logs');
  const entries: string[] = [];
  receiveDatagrams(t, join(lab.folder, 'journal'), (data) =>
    entries.push(data.toString().replace(/\n.\0{7}/gs, '=')),
  );
  const hostConfig = { AutoRemove: true, LogConfig: { Type: 'journald', Config: { env: 'FROM_IMAGE' } } };
  await lab.run({ Cmd: ['sh', '-c', 'seq 1000; echo failed >&2'] }, hostConfig, 'web');
  await waitFor('all entries', () => entries.length === 1001);
  const messages = entries
    .filter((entry) => entry.includes('PRIORITY=6'))
    .map((entry) => /MESSAGE=(.*)/.exec(entry)?.[1]);
  t.deepEqual(
    messages,
    Array.from({ length: 1000 }, (_, index) => String(index + 1)),
  );
  t.regex(
    entries.find((entry) => entry.includes('PRIORITY=3')) ?? '',
    /CONTAINER_NAME=web\n.*FROM_IMAGE=yes\n.*MESSAGE=failed\n$/s,
  );
});

test('syslog gets the lines by every transport, and `logs` still has them', async (t) => {
  await using lab = await EngineLab.open('logs');
  const receiver = new Receiver();
  const keep = (data: Buffer) => (receiver.text += data.toString());
  const loopback = { host: '127.0.0.1', port: 0 };
  const udp = createSocket('udp4').on('message', keep);
  t.teardown(() => void udp.close());
  await once(udp.bind(0, loopback.host), 'listening');
  receiveDatagrams(t, join(lab.folder, 'gram'), keep);
  await receiver.listen(t, createServer(receiver.accept), { path: join(lab.folder, 'stream') });
  const addresses = [
    `udp://127.0.0.1:${udp.address().port}`,
    `tcp://127.0.0.1:${await receiver.listen(t, createServer(receiver.accept), loopback)}`,
    `unixgram://${lab.folder}/gram`,
    `unix://${lab.folder}/stream`,
  ];
  for (const [index, address] of addresses.entries()) {
    t.is((await lab.shell(`printf ${address}`, {}, syslog(address))).out, address);
    t.is((await receiver.lines(index + 1)).at(-1), address);
  }
});

test('syslog by TLS checks the server unless told not to, and shows its own certificate', async (t) => {
  await using lab = await EngineLab.open('logs');
  const receiver = new Receiver();
  const { certificate: cert, key, roots: ca } = (await (await testCa()).node('manager')).identity.current();
  const server = createTlsServer({ cert, key, ca, requestCert: true }, receiver.accept);
  const address = `tcp+tls://127.0.0.1:${await receiver.listen(t, server, { host: '127.0.0.1', port: 0 })}`;
  const fileOf = (name: string, text: string) => {
    writeFileSync(join(lab.folder, name), text);
    return join(lab.folder, name);
  };
  const own = { 'syslog-tls-cert': fileOf('cert', cert), 'syslog-tls-key': fileOf('key', key) };
  const trusting = { ...own, 'syslog-tls-ca-cert': fileOf('ca', ca) };
  await t.throwsAsync(lab.shell('true', {}, syslog(address, own)), { message: /certificate/ });
  await t.throwsAsync(lab.shell('true', {}, syslog(address, trusting)), {
    message: /IP: 127.0.0.1 is not in the cert/,
  });
  await lab.shell('echo secret', {}, syslog(address, { ...own, 'syslog-tls-skip-verify': 'true' }));
  t.deepEqual(await receiver.lines(1), ['secret']);
});

test('lines wait while the server or the daemon is down, and none is sent twice', async (t) => {
  await using lab = await EngineLab.open('logs');
  const [receiver, path] = [new Receiver(), join(lab.folder, 'syslog')];
  const script = 'for n in 1 2 3; do until [ -e /signs/$n ]; do sleep 0.02; done; echo $n; done; echo last';
  const id = await lab.create(
    { Cmd: ['sh', '-c', script] },
    { ...syslog(`unix://${path}`), Binds: [`${lab.folder}:/signs`] },
  );
  const print = (number: number) => writeFileSync(join(lab.folder, String(number)), '');
  await t.throwsAsync(lab.engine.containers.start(id), {
    message: /^failed to initialize logging driver: cannot connect to .*syslog: the socket does not exist/,
  });
  const first = createServer(receiver.accept);
  await receiver.listen(t, first, { path });
  await lab.engine.containers.start(id);
  print(1);
  await receiver.lines(1);

  receiver.close(first);
  print(2);
  await lab.untilSaid(id, '2');
  await receiver.listen(t, createServer(receiver.accept), { path });
  await receiver.lines(2);

  const { init } = lab.engine.containers.find(id).run;
  await lab.engine[Symbol.asyncDispose]();
  print(3);
  await waitFor('the container has ended', () => init !== undefined && !isAlive(init));
  await lab.openEngine();
  t.deepEqual(await receiver.lines(4), ['1', '2', '3', 'last']);
  await lab.engine.containers.wait(id, 'not-running');
  await lab.engine.containers.start(id);
  t.deepEqual((await receiver.lines(8)).slice(4), ['1', '2', '3', 'last']);
});

test('the lines of a container that ended while the server was down are sent by the next daemon', async (t) => {
  await using lab = await EngineLab.open('logs');
  const [receiver, path] = [new Receiver(), join(lab.folder, 'syslog')];
  const first = createServer(receiver.accept);
  await receiver.listen(t, first, { path });
  const id = await lab.create(
    { Cmd: ['sh', '-c', 'echo first; until [ -e /signs/end ]; do sleep 0.02; done; echo last'] },
    { ...syslog(`unix://${path}`), Binds: [`${lab.folder}:/signs`] },
  );
  await lab.engine.containers.start(id);
  await receiver.lines(1);
  receiver.close(first);
  writeFileSync(join(lab.folder, 'end'), '');
  await lab.engine.containers.wait(id, 'not-running');
  await lab.engine[Symbol.asyncDispose]();
  await receiver.listen(t, createServer(receiver.accept), { path });
  await lab.openEngine();
  t.deepEqual(await receiver.lines(2), ['first', 'last']);
});
