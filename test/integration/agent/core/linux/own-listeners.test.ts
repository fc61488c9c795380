import { spawn } from 'node:child_process';
import { once } from 'node:events';
import test from 'ava';
import { hasListener } from '#agent/core/linux/net/own-listeners.ts';

const tcp = (host: string) => `require('net').createServer().listen(8080, '${host}', ready)`;
const udp = (port: number) => `require('dgram').createSocket('udp4').bind(${port}, ready)`;

/** Runs Node.js in a new network namespace, or in that of a process, until the test's end. */
async function started(code: string, beside?: number): Promise<Disposable & { pid: number }> {
  const script = `const ready = () => console.log(); setInterval(() => {}, 1e6); ${code}`;
  const prefix = beside
    ? ['nsenter', `--net=/proc/${beside}/ns/net`]
    : ['unshare', '--net', 'sh', '-c', 'ip link set lo up; exec "$0" "$@"'];
  const [program = '', ...args] = [...prefix, process.execPath, '-e', script];
  const child = spawn(program, args, { stdio: ['ignore', 'pipe', 'inherit'] });
  await once(child.stdout, 'data');
  return { pid: child.pid ?? 0, [Symbol.dispose]: () => void child.kill() };
}

for (const [what, code, listens] of [
  ['a TCP port', tcp('0.0.0.0'), true],
  ['a TCP port of the loopback address', tcp('127.0.0.1'), false],
  ['a UDP port', udp(8125), true],
  ["a client's UDP socket", udp(0), false],
] as const)
  test(`${what} ${listens ? 'makes' : 'does not make'} a server`, async (t) => {
    using program = await started(code);
    t.is(await hasListener([program.pid]), listens);
  });

test("a script in a server's network namespace is no server", async (t) => {
  using server = await started(tcp('0.0.0.0'));
  using script = await started('ready()', server.pid);
  t.deepEqual([await hasListener([script.pid]), await hasListener([script.pid, server.pid])], [false, true]);
});
