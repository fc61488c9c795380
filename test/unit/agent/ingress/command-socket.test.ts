import { once } from 'node:events';
import { mkdtempDisposableSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'ava';
import { askOnce, CommandSocket } from '#agent/ingress/command-socket.ts';
import { VirtualClock } from '#test/support/virtual-clock.ts';

const RESPONSES = '\n> Pid: 7\n> ';

async function listen(stack: DisposableStack, response: string): Promise<string> {
  const path = join(stack.use(mkdtempDisposableSync(join(tmpdir(), 'shoal-'))).path, 'socket');
  const server = createServer((socket) =>
    socket
      .on('error', () => undefined)
      .resume()
      .write(response),
  );
  stack.defer(() => server.close());
  await once(server.listen(path), 'listening');
  return path;
}

test('a stall of the daemon does not count as silence of HAProxy', async (t) => {
  using stack = new DisposableStack();
  const path = await listen(stack, RESPONSES);
  const due: (() => void)[] = [];
  const clock = {
    timer(_ms: number, fire: () => void) {
      due.push(fire);
      return () => undefined;
    },
  };
  const socket = stack.adopt(new CommandSocket(path, clock), (open) => open.close());
  const responses = Promise.all([socket.ask('show info'), askOnce(path, 'show info', clock)]);
  for (let stalls = 0; stalls < 5; stalls++) for (const fire of due.splice(0)) fire();
  t.deepEqual(await responses, ['Pid: 7', RESPONSES]);
});

test('a command fails if HAProxy sends nothing for 10 seconds', async (t) => {
  using stack = new DisposableStack();
  const clock = new VirtualClock();
  const socket = new CommandSocket(await listen(stack, ''), clock);
  const failed = t.throwsAsync(socket.ask('show info'), { message: /sent nothing for 10000 ms/ });
  await clock.advance(9_999);
  t.true(socket.isOpen);
  await clock.advance(1);
  await failed;
});
