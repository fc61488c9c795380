import { chmodSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'ava';
import type { EngineClient } from '#deploy/cli/engine-client.ts';
import { findIngressProblems } from '#deploy/machine/doctor/ingress.ts';

/** Returns a manager whose swarm has these ports. Nothing listens on ports as low as the defaults. */
function managerWith(httpPort = 2, httpsPort = 3): Pick<EngineClient, 'call'> {
  const Labels = { 'shoal.ingress.http-port': `${httpPort}`, 'shoal.ingress.https-port': `${httpsPort}` };
  return { call: () => Promise.resolve({ Spec: { Labels } }) } as Pick<EngineClient, 'call'>;
}

test('doctor: accepts the installed HAProxy, and names a program on a port of routes', async (t) => {
  t.deepEqual(await findIngressProblems(managerWith()), [
    { level: 'ok', what: 'HAProxy can serve routes on the ports 2 and 3' },
  ]);
  await using server = createServer();
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const { port } = server.address() as AddressInfo;
  const [finding] = await findIngressProblems(managerWith(port));
  t.is(finding?.level, 'warning');
  t.regex(finding?.what ?? '', new RegExp(`\\(pid ${process.pid}\\) listens on port ${port}:`));
});

test('doctor: warns of a HAProxy that is too old, or lacks Lua or OpenSSL', async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'shoal-doctor-'));
  t.teardown(() => rmSync(folder, { recursive: true }));
  chmodSync(folder, 0o755);
  const path = join(folder, 'haproxy');
  for (const [output, fault] of [
    ['2.4.24 +OPENSSL +LUA', /too old: it has version 2\.4/],
    ['3.0.1 +OPENSSL -LUA', /built without LUA/],
    ['2.8.0 -OPENSSL +LUA', /built without OPENSSL/],
  ] as const) {
    writeFileSync(path, `#!/bin/sh\necho HAProxy version ${output}\n`);
    chmodSync(path, 0o755);
    const [finding] = await findIngressProblems(managerWith(), path);
    t.regex(finding?.advice ?? '', fault);
  }
});
