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
  const findings = await findIngressProblems(managerWith());
  t.regex(
    findings.map(({ level, what }) => `${level}: ${what}`).join(),
    /^ok: HAProxy \S+ \S+ can serve routes on the ports 2 and 3$/,
  );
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
    const [finding] = await findIngressProblems(managerWith(), [path]);
    t.regex(finding?.advice ?? '', fault);
  }
});

test("doctor: takes the machine's HAProxy if it is usable, else the archive's, and recommends 3.0", async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'shoal-doctor-'));
  t.teardown(() => rmSync(folder, { recursive: true }));
  chmodSync(folder, 0o755);
  const programOf = (version: string): string => {
    writeFileSync(join(folder, version), `#!/bin/sh\necho HAProxy version ${version}.1 +OPENSSL +LUA\n`);
    chmodSync(join(folder, version), 0o755);
    return join(folder, version);
  };
  for (const [own, chosen, advice] of [
    ['3.0', '3.0', /^$/],
    ['2.8', '2.8', /Debian 13.*look whole/],
    ['2.4', '2.6', /Debian 13.*memory$/],
  ] as const) {
    const [finding] = await findIngressProblems(managerWith(), [own, '2.6'].map(programOf));
    t.true(finding?.what.startsWith(`HAProxy ${chosen} `));
    t.regex(finding?.advice ?? '', advice);
  }
});
