import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import test from 'ava';
import { dockerClient } from '#deploy/cli/docker-programs.ts';
import { DockerCli } from '#test/support/docker-cli.ts';
import { serveEngine } from '#test/support/engine/engine-server.ts';
import { waitFor } from '#test/support/wait-for.ts';
import { ContainerApiLab } from './api-lab.ts';

/** More than the sockets and pipes hold, and less than the daemon keeps for a client. */
const OUTPUT_BYTES = 1_000_000;

let api: ContainerApiLab;
const cli = new DockerCli('readers');

test.before(async () => {
  api = await ContainerApiLab.open('reader');
});

test.after.always(async () => {
  await api[Symbol.asyncDispose]();
  cli[Symbol.dispose]();
});

const VERBS = { start: ['start', '-a'], attach: ['attach', '--no-stdin'] };

/** Runs the client until its container has ended. Returns a function that only then reads the output. */
async function behindAtExit(verb: keyof typeof VERBS, socket: string, exitCode: number) {
  const script = `until [ -e /go ]; do sleep 0.05; done; head -c ${OUTPUT_BYTES} /dev/zero; exit ${exitCode}`;
  const id = await api.create({ Cmd: ['sh', '-c', script] });
  if (verb === 'attach') await api.call(`POST /containers/${id}/start`);
  const client = spawn(dockerClient(), [...VERBS[verb], id], {
    env: cli.env(socket),
    stdio: ['ignore', 'pipe', 'ignore'],
  });
  const closed = once(client, 'close');
  const container = api.lab.engine.containers.find(id);
  await waitFor('the client is attached', () => container.io.hasClients && container.hasProcess);
  await cli.output(api.socket, ['exec', '--detach', id, 'touch', '/go']);
  await waitFor(
    'the container has ended',
    () => api.lab.engine.containers.summary(id).state.Status === 'exited',
  );
  await api.call(`POST /containers/${id}/wait`);
  return async () => ({ bytes: (await text(client.stdout)).length, code: (await closed)[0] });
}

for (const verb of ['start', 'attach'] as const) {
  test(`${verb}: a client that reads late gets all output, and the exit code`, async (t) => {
    const read = await behindAtExit(verb, api.socket, 3);
    t.deepEqual(await read(), { bytes: OUTPUT_BYTES, code: 3 });
  });

  test(`${verb}: fails if the daemon stops before it has sent all output`, async (t) => {
    const path = join(api.lab.folder, `stopping-${verb}.sock`);
    const server = await serveEngine(api.lab.engine, [{ kind: 'unix', path }]);
    const read = await behindAtExit(verb, path, 0).finally(() => server[Symbol.asyncDispose]());
    const { bytes, code } = await read();
    t.true(bytes < OUTPUT_BYTES);
    t.not(code, 0);
  });
}

test('attach: the output ends when a container that never started is removed', async (t) => {
  const id = await api.create();
  const read = Array.fromAsync(api.lab.engine.containers.attach(id).output);
  await api.call(`DELETE /containers/${id}`);
  t.deepEqual(await read, []);
});
