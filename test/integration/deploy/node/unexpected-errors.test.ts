import { connect } from 'node:net';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { busyboxContext } from '#test/support/busybox-image.ts';
import { DockerCli } from '#test/support/docker-cli.ts';
import { LoneDaemon } from '#test/support/engine/lone-daemon.ts';
import { unreachableAddresses } from '#test/support/net/unreachable.ts';
import { uniqueName } from '#test/support/unique-name.ts';
import { timeLimit, waitFor } from '#test/support/wait-for.ts';

/* Errors outside of any request's code: the request fails, the daemon continues. */

const name = uniqueName('ue');
const daemon = new LoneDaemon(name);
const cli = new DockerCli(name);

test.before(async () => {
  await daemon.up(timeLimit());
  const context = busyboxContext(join(daemon.folder, 'context'), 'CMD ["sleep", "1000"]\n');
  await docker('build', '-q', '-t', 'box', context);
});

test.after.always(async () => {
  cli[Symbol.dispose]();
  await daemon.down();
});

function docker(...args: readonly string[]): Promise<string> {
  return cli.output(daemon.socket, args);
}

/** Checks that the daemon that the test started still runs and answers. */
async function continues(t: ExecutionContext): Promise<void> {
  t.true(daemon.isRunning);
  t.truthy(await docker('version'));
}

/** Returns the status line of the answer to a WebSocket request. */
function upgrade(path: string): Promise<string> {
  return new Promise((resolve, reject) => {
    const socket = connect(daemon.socket);
    const head = ['Host: engine', 'Connection: Upgrade', 'Upgrade: websocket', 'Sec-WebSocket-Version: 13'];
    socket.write(
      `GET ${path} HTTP/1.1\r\n${head.join('\r\n')}\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n`,
    );
    socket.once('data', (data) => {
      socket.destroy();
      resolve(data.toString().split('\r\n')[0] ?? '');
    });
    socket.once('error', reject);
    socket.once('close', () => resolve('closed without an answer'));
  });
}

test.serial('unreachable nameserver: the query fails, the daemon continues', async (t) => {
  for (const server of await unreachableAddresses(daemon.namespace)) {
    const line = 'nslookup example.test 127.0.0.11';
    const out = await docker('run', '--rm', '--dns', server, 'box', 'sh', '-c', `${line} 2>&1; true`);
    t.regex(out, /SERVFAIL/, server);
    await continues(t);
  }
});

for (const path of [
  '/containers/%zz/attach/ws',
  '//',
  '/containers/nobody/attach/ws',
  '/containers/box/attach/ws?detachKeys=oops',
]) {
  test.serial(
    `refused connection upgrade (${path}): answered with an error, the daemon continues`,
    async (t) => {
      t.regex(await upgrade(path), /^HTTP\/1.1 4\d\d /);
      await continues(t);
    },
  );
}

test.serial(
  'exec with a terminal, client disconnected: the command runs to its end, the daemon continues',
  async (t) => {
    const id = await docker('run', '-d', 'box');
    const untilAsked = 'until [ -e /go ]; do sleep 0.1; done; echo said; touch /done';
    await docker('exec', '-d', '-t', id, 'sh', '-c', untilAsked);
    await docker('exec', id, 'sh', '-c', 'touch /go; until [ -e /done ]; do sleep 0.1; done');
    // The title and the container's first process.
    await waitFor('the command has ended', async () => (await docker('top', id)).split('\n').length === 2);
    await continues(t);
    await docker('rm', '-f', id);
  },
);
