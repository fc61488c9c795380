import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'ava';
import { ControlSocket } from '#agent/net/tunnel/control.ts';

test('unreadable configuration: is reported to the daemon, and the next one is applied', async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'shoal-test-control-'));
  t.teardown(() => rmSync(folder, { recursive: true }));
  const path = join(folder, 'control');
  const results = [new SyntaxError('Unexpected end of JSON input')];
  const control = new ControlSocket(path, () => {
    const error = results.pop();
    if (error !== undefined) throw error;
    return { pid: 1, failures: {} };
  });
  const client = connect({ path });
  t.teardown(() => client.destroy());
  await once(client, 'connect');
  const answer = async (): Promise<unknown> => JSON.parse(String((await once(client, 'data'))[0]));
  control.sources[0]?.serve();
  const failures = { 0: 'cannot apply the configuration: Unexpected end of JSON input' };
  t.deepEqual(await answer(), { pid: process.pid, failures });
  client.write('.');
  await new Promise<void>((resolve) => client.write('.', () => resolve()));
  control.sources[1]?.serve();
  t.deepEqual(await answer(), { pid: 1, failures: {} });
});
