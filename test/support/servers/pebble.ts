import { spawn } from 'node:child_process';
import { createPublicKey } from 'node:crypto';
import { once } from 'node:events';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { runCommand } from '#deploy/local/lan.ts';
import { serialNumber, verifyingKey } from '#manager/ca/root.ts';
import { loadX509, signerOf } from '#manager/ca/x509.ts';
import { newKey } from '#manager/control/certificates/pem.ts';
import { systemRandom } from '#proto/base/random.ts';
import { freePort } from '../free-port.ts';
import { waitFor } from '../wait-for.ts';

const DAY_MS = 24 * 3_600_000;
const CURL_OPTIONS = ['--fail', '--silent', '--show-error', '--noproxy', '*', '--max-time', '60'];

export interface PebbleOpts {
  /** The port at which HTTP-01 challenges are fetched. */
  readonly httpPort: number;
  /** Path of the network namespace of the servers, if it is not that of the test. */
  readonly netns?: string;
  /** The IPv4 address on which all servers listen; 127.0.0.1 unless given. */
  readonly address?: string;
  /** The address of every name that `setAddress` has not set; `address` unless given. Empty for none. */
  readonly hostAddress?: string;
  /** HMAC keys in base64url by key id. With them, accounts need an external account binding. */
  readonly externalAccounts?: Readonly<Record<string, string>>;
  /** ADDRESS:PORT of a name server that replaces pebble's own. */
  readonly nameserver?: string;
  readonly lifetimeSeconds?: number;
}

/** The ACME authority pebble, with pebble-challtestsrv as its name server. */
export interface Pebble extends AsyncDisposable {
  /** For `shoal.acme.directory`. */
  readonly directory: string;
  /** The certificate and key of the directory's server, in PEM. The certificate is for the config in `shoal.acme.root`. */
  readonly directoryRoot: string;
  readonly directoryKey: string;
  /** ADDRESS:PORT, for `shoal.acme.nameservers`. */
  readonly nameserver: string;
  /** The root of the certificates that it issues, in PEM. */
  readonly root: string;
  /** The address of the name server's API, with `/set-txt` and `/clear-txt` for a DNS hook. */
  readonly dnsApi: string;
  /** Returns the number of orders that were placed, and of certificates that were issued. */
  counts(): { orders: number; certificates: number };
  /** Calls `action` once, as soon as pebble logs this text again. */
  onNext(message: string, action: () => void): void;
  setAddress(host: string, address: string): Promise<void>;
  /** Sets a TXT record, or without a value removes it. */
  setText(name: string, value?: string): Promise<void>;
  /** Sets a CNAME record, or removes it. */
  setAlias(name: string, target?: string): Promise<void>;
}

/** Starts pebble on free ports. `SHOAL_TEST_PEBBLE` names another program than the installed one. */
export async function startPebble(opts: PebbleOpts): Promise<Pebble> {
  await using stack = new AsyncDisposableStack();
  const { address = '127.0.0.1' } = opts;
  const [acme = '', management = '', ownDns = '', dnsApi = ''] = await freeAddresses(address, 4);
  const { nameserver = ownDns } = opts;
  const folder = await mkdtemp(join(tmpdir(), 'shoal-pebble-'));
  stack.defer(() => rm(folder, { recursive: true, force: true }));
  const directoryKey = newKey();
  const directoryRoot = await selfSigned(address, directoryKey);
  await writeFile(join(folder, 'tls.pem'), directoryRoot + directoryKey);
  await writeFile(join(folder, 'config.json'), configOf(opts, acme, management));
  const dnsArgs = [
    ...[`-dns01=${ownDns}`, `-management=${dnsApi}`, `-defaultIPv4=${opts.hostAddress ?? address}`],
    ...['-defaultIPv6=', '-http01=', '-https01=', '-tlsalpn01='],
  ];
  stack.use(startProgram('pebble-challtestsrv', dnsArgs, folder, opts.netns));
  const args = ['-config=config.json', `-dnsserver=${nameserver}`];
  const pebble = stack.use(startProgram(process.env.SHOAL_TEST_PEBBLE ?? 'pebble', args, folder, opts.netns));
  const curl = (...words: string[]): Promise<string> =>
    runCommand(inside(opts.netns, 'curl', [...CURL_OPTIONS, '--cacert', join(folder, 'tls.pem'), ...words]));
  const setDns = async (path: string, body: object): Promise<void> => {
    await curl('--data', JSON.stringify(body), `http://${dnsApi}/${path}`);
  };
  const directory = `https://${acme}/dir`;
  const root = await waitFor('pebble answers', async () => {
    await setDns('clear-txt', { host: 'unused.test.' });
    await curl(directory);
    return await curl(`https://${management}/roots/0`);
  });
  const count = (line: string): number => pebble.output().split(line).length - 1;
  const running = stack.move();
  return {
    ...{ directory, directoryRoot, directoryKey, nameserver, root, dnsApi: `http://${dnsApi}` },
    counts: () => ({ orders: count('Added order '), certificates: count('Issued certificate serial') }),
    onNext: pebble.onNext,
    setAddress: (host, to) => setDns('add-a', { host, addresses: [to] }),
    setAlias: (name, target) =>
      setDns(target === undefined ? 'clear-cname' : 'set-cname', { host: `${name}.`, target: `${target}.` }),
    setText: (name, value) =>
      setDns(value === undefined ? 'clear-txt' : 'set-txt', { host: `${name}.`, value }),
    [Symbol.asyncDispose]: () => running.disposeAsync(),
  };
}

async function freeAddresses(address: string, count: number): Promise<string[]> {
  const ports = new Set<number>();
  while (ports.size < count) ports.add(await freePort());
  return [...ports].map((port) => `${address}:${port}`);
}

function configOf(opts: PebbleOpts, listenAddress: string, managementListenAddress: string): string {
  const pebble = {
    listenAddress,
    managementListenAddress,
    certificate: 'tls.pem',
    privateKey: 'tls.pem',
    httpPort: opts.httpPort,
    externalAccountBindingRequired: opts.externalAccounts !== undefined,
    externalAccountMACKeys: opts.externalAccounts,
    certificateValidityPeriod: opts.lifetimeSeconds,
  };
  return JSON.stringify({ pebble });
}

function startProgram(
  program: string,
  args: readonly string[],
  cwd: string,
  netns: string | undefined,
): AsyncDisposable & Pick<Pebble, 'onNext'> & { output(): string } {
  // By default pebble sleeps, refuses nonces and reuses authorizations at random.
  const env = { ...process.env, PEBBLE_VA_NOSLEEP: '1', PEBBLE_WFE_NONCEREJECT: '0', PEBBLE_AUTHZREUSE: '0' };
  const [file, ...words] = inside(netns, program, args);
  const child = spawn(file, words, { cwd, env, stdio: ['ignore', 'pipe', 'inherit'] });
  const closed = once(child, 'close');
  let output = '';
  child.stdout.on('data', (chunk: Buffer) => {
    output += chunk.toString();
  });
  return {
    output: () => output,
    onNext(message, action) {
      const from = output.length;
      child.stdout.on('data', function look() {
        if (!output.includes(message, from)) return;
        child.stdout.off('data', look);
        action();
      });
    },
    async [Symbol.asyncDispose]() {
      child.kill('SIGKILL');
      await closed;
    },
  };
}

function inside(netns: string | undefined, program: string, args: readonly string[]): [string, ...string[]] {
  return netns === undefined ? [program, ...args] : ['nsenter', `--net=${netns}`, program, ...args];
}

async function selfSigned(address: string, key: string): Promise<string> {
  const x509 = await loadX509();
  const certificate = await x509.X509CertificateGenerator.create({
    serialNumber: serialNumber(systemRandom),
    subject: 'CN=pebble',
    issuer: 'CN=pebble',
    notBefore: new Date(Date.now() - DAY_MS),
    notAfter: new Date(Date.now() + 30 * DAY_MS),
    publicKey: verifyingKey(createPublicKey(key)),
    ...signerOf(key),
    extensions: [new x509.SubjectAlternativeNameExtension([{ type: 'ip', value: address }])],
  });
  return `${certificate.toString('pem')}\n`;
}
