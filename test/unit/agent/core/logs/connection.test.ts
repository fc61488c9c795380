import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import type { AddressInfo, Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createServer } from 'node:tls';
import test, { type ExecutionContext } from 'ava';
import { connectFailureText, connectToLog } from '#agent/core/logs/forward/connection.ts';
import { syslogSettings } from '#proto/logs/syslog-options.ts';
import { testCa } from '#test/support/certificates.ts';

const NEVER = new AbortController().signal;
const folder = mkdtempSync(join(tmpdir(), 'shoal-test-log-connection-'));
const trusted = await newIdentity();
process.env.SSL_CERT_FILE = join(folder, 'authorities');
writeFileSync(process.env.SSL_CERT_FILE, trusted.roots);

test.after.always(() => rmSync(folder, { recursive: true }));

async function newIdentity() {
  return (await (await testCa()).node('manager')).identity.current();
}

async function tlsServer(t: ExecutionContext, { certificate: cert, key } = trusted) {
  const server = createServer({ cert, key });
  t.teardown(() => void server.close());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return { server, url: `tcp+tls://127.0.0.1:${(server.address() as AddressInfo).port}` };
}

async function failureOf(url: string): Promise<string> {
  const { address } = syslogSettings({ 'syslog-address': url });
  return await connectToLog(address, NEVER).then(
    () => 'connected',
    (error: unknown) => connectFailureText(address, 'syslog', error),
  );
}

test('the authorities of the machine are trusted; for another one, the error names the option', async (t) => {
  // The name is checked after the authority.
  t.regex(await failureOf((await tlsServer(t)).url), /127.0.0.1 is not in the cert's list/);
  t.regex(await failureOf((await tlsServer(t, await newIdentity())).url), /^[^;]* with syslog-tls-ca-cert$/);
});

test('a missing socket is not reported in the words for a missing command', async (t) => {
  t.regex(await failureOf(`unixgram://${folder}/none/log`), /log: the socket does not exist. Start syslog/);
});

test('a TLS connection ends with a notice to the server', async (t) => {
  const { server, url } = await tlsServer(t);
  const accepted = Promise.all([once(server, 'connection'), once(server, 'secureConnection')]);
  const { address } = syslogSettings({ 'syslog-address': url, 'syslog-tls-skip-verify': 'true' });
  const connection = await connectToLog(address, NEVER);
  const [[encrypted], [plain]] = (await accepted) as [[Socket], [Socket]];
  await Promise.all([once(plain, 'data'), connection.send(Buffer.from('line\n'))]);
  const before = encrypted.bytesRead;
  connection[Symbol.dispose]();
  await once(plain, 'end');
  t.true(encrypted.bytesRead > before);
});
