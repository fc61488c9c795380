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
