import { createHash } from 'node:crypto';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { endpointOf } from '#deploy/cli/endpoint.ts';
import { EngineClient } from '#deploy/cli/engine-client.ts';
import { dialArguments } from '#deploy/cli/ssh/dial-stdio.ts';
import { parseSshTarget } from '#deploy/cli/ssh/target.ts';

/** Returns a folder with files whose text is their own name. */
function folderWith(t: ExecutionContext, ...names: readonly string[]): string {
  const folder = mkdtempSync(join(tmpdir(), 'shoal-test-endpoint-'));
  t.teardown(() => rmSync(folder, { recursive: true }));
  for (const name of names) writeFileSync(join(folder, name), name);
  return folder;
}

test('endpoint: TLS is used if options or variables of docker ask for it, with the files of its folder', (t) => {
  const folder = folderWith(t, 'ca.pem', 'cert.pem', 'key.pem', 'other.pem');
  const environment = { DOCKER_CERT_PATH: folder };
  const host = 'tcp://docker:2376';
  t.deepEqual(endpointOf(host, {}, environment), { host });
  const tls = { ca: 'ca.pem', cert: 'cert.pem', key: 'key.pem', rejectUnauthorized: true };
  t.deepEqual(endpointOf(host, {}, { ...environment, DOCKER_TLS_VERIFY: '1' }), { host, tls });
  const flags = { tlsverify: true, tlscacert: join(folder, 'other.pem') };
  t.deepEqual(endpointOf(host, flags, environment), { host, tls: { ...tls, ca: 'other.pem' } });
  t.deepEqual(endpointOf(host, { tls: true }, environment).tls?.rejectUnauthorized, false);
  t.deepEqual(endpointOf('unix:///run/d.sock', { tls: true }), { host: 'unix:///run/d.sock' });
  const missing = { tls: true, tlscert: join(folder, 'none') };
  t.throws(() => endpointOf(host, missing, environment), { code: 'ENOENT' });
});

test('endpoint: a name without a scheme is a context of docker if there is one', (t) => {
  const folder = folderWith(t);
  const id = createHash('sha256').update('prod').digest('hex');
  const [meta, tls] = [join(folder, 'contexts/meta', id), join(folder, 'contexts/tls', id, 'docker')];
  for (const path of [meta, tls]) mkdirSync(path, { recursive: true });
  const context = { Name: 'prod', Endpoints: { docker: { Host: 'tcp://prod:2376', SkipTLSVerify: false } } };
  writeFileSync(join(meta, 'meta.json'), JSON.stringify(context));
  writeFileSync(join(tls, 'ca.pem'), 'ca');
  const expected = { host: 'tcp://prod:2376', tls: { ca: 'ca', rejectUnauthorized: true } };
  t.deepEqual(endpointOf('prod', {}, { DOCKER_CONFIG: folder }), expected);
  t.deepEqual(endpointOf('node1', {}, { DOCKER_CONFIG: folder }), { host: 'node1' });
});

test('ssh address: user, port and socket become the arguments of docker’s own client', (t) => {
  const argumentsOf = (address: string): string =>
    dialArguments(parseSshTarget(address))
      .join(' ')
      .replaceAll(/-o \S+ /g, '');
  t.is(
    argumentsOf('ssh://ann@server:2222/run/my%20d.sock'),
    "-l ann -p 2222 -T -- server docker --host 'unix:///run/my d.sock' system dial-stdio",
  );
  t.is(argumentsOf('ssh://[fd00::1]'), '-T -- fd00::1 docker system dial-stdio');
  t.throws(() => parseSshTarget('-oProxyCommand=x'), { message: /^invalid host/ });
  t.throws(() => new EngineClient('ssh://ann:secret@server'), { message: /without a password/ });
});
