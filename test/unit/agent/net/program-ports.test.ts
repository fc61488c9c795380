// Needs Linux: the reader of sockets loads system calls.
import test from 'ava';
import { ProgramPorts } from '#agent/net/program-ports.ts';
import { Conditions } from '#proto/base/conditions.ts';

test("program ports: a lasting conflict is a condition, unless the listener is Shoal's or on loopback", (t) => {
  const conditions = new Conditions({ log: { info: () => undefined, warn: () => undefined } });
  const sockets = Object.entries({ 22: '0.0.0.0', 25: '0.0.0.0', 53: '127.0.0.11' }).map(
    ([port, address]) => ({
      address,
      port: Number(port),
      remoteAddress: '',
      state: 10,
      unreadBytes: 0,
      inode: 1,
    }),
  );
  let nowMs = 0;
  const machine = { canBind: () => false, openSockets: () => sockets };
  const watch = new ProgramPorts({ clock: { monotonicMs: () => nowMs }, machine, conditions });
  const check = (...numbers: number[]): string[] => {
    const ports = numbers.map(
      (publishedPort) => ({ protocol: 'tcp', publishMode: 'ingress', publishedPort, targetPort: 1 }) as const,
    );
    nowMs += 10_000;
    watch.maybeCheck([{ name: 'git', endpoint: { ports } }], [25]);
    return conditions.list().map(({ message }) => message.replace(/,.*/, ''));
  };
  t.deepEqual(check(22, 25, 53, 80), []);
  t.deepEqual(check(22, 25, 53, 80), ['service git publishes port 22/tcp']);
  t.deepEqual(check(2222), []);
});

test('program ports: a UDP server is a conflict, and the socket of a client is none', (t) => {
  const conditions = new Conditions({ log: { info: () => undefined, warn: () => undefined } });
  const socket = { address: '0.0.0.0', inode: 0, remoteAddress: '', unreadBytes: 0 };
  const sockets = [
    { ...socket, port: 53, state: 7 },
    { ...socket, port: 40000, state: 1 },
  ];
  let nowMs = 0;
  const machine = {
    canBind: () => false,
    openSockets: (protocol: string) => (protocol === 'udp' ? sockets : []),
  };
  const watch = new ProgramPorts({ clock: { monotonicMs: () => nowMs }, machine, conditions });
  const ports = sockets.map(
    ({ port }) => ({ protocol: 'udp', publishMode: 'ingress', publishedPort: port, targetPort: 1 }) as const,
  );
  for (nowMs of [0, 10_000]) watch.maybeCheck([{ name: 'dns', endpoint: { ports } }], []);
  t.deepEqual(
    conditions.list().map(({ message }) => message.replace(/,.*/, '')),
    ['service dns publishes port 53/udp'],
  );
});
