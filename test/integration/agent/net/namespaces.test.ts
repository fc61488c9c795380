import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'ava';
import { deleteFlows, forgetFlows, parseFlows } from '#agent/core/linux/net/conntrack.ts';
import { queryProgram, runNftScript } from '#agent/core/linux/net/net-program.ts';
import { readConnections } from '#agent/core/linux/net/net-stats.ts';
import {
  createNamespace,
  isNamespace,
  namespaceFiles,
  readSetting,
  removeNamespace,
  setSettings,
} from '#agent/core/linux/net/netns.ts';
import { canBind, openSockets } from '#agent/core/linux/net/procnet.ts';
import { changeNetwork } from '#agent/core/linux/net/rtnetlink.ts';
import { inNetworkNamespace } from '#agent/core/linux/sys.ts';
import { netlinkRequest } from '#agent/net/netlink/requests.ts';
import { setLink } from '#agent/net/plan/items.ts';
import { systemClock } from '#proto/base/clock.ts';

/* Network namespaces, their nftables and their connection tracking, on the real kernel. */

interface Place extends AsyncDisposable {
  readonly netns: string;
  readonly directory: string;
}

/** Creates a namespace for one test. */
function place(): Place {
  const directory = mkdtempSync(join(tmpdir(), 'shoal-test-namespaces-'));
  const netns = join(directory, 'ns');
  createNamespace(netns);
  return {
    netns,
    directory,
    [Symbol.asyncDispose]: async () => {
      removeNamespace(netns);
      rmSync(directory, { recursive: true, force: true });
    },
  };
}

const modules = { clock: systemClock };

test('nft: a script is one transaction, which is applied completely or not at all', async (t) => {
  await using at = place();
  const run = (...lines: string[]) => runNftScript(at.netns, `${lines.join('\n')}\n`, [], modules);
  t.is(await run('add table ip here', 'add set ip here s { type ipv4_addr; }'), undefined);
  const error = await run('add element ip here s { 10.0.0.1 }', 'add rule ip here nochain accept');
  t.regex(error ?? '', /No such file or directory/);
  t.is(await run('add element ip here s { 10.0.0.2 }'), undefined);
  const list = await queryProgram(at.netns, ['nft', 'list', 'ruleset'], modules);
  t.true(list.includes('10.0.0.2') && !list.includes('10.0.0.1'));
});

test('namespace: exists as long as its file, and has its own socket hash tables', async (t) => {
  await using at = place();
  t.true(isNamespace(at.netns));
  t.deepEqual(namespaceFiles(at.directory), ['ns']);
  t.throws(() => createNamespace(at.netns), { code: 'EEXIST' });
  setSettings(at.netns, { 'net/ipv4/ip_forward': 1 });
  t.is(readSetting(at.netns, 'net/ipv4/ip_forward'), 1);
  t.is(Math.abs(readSetting(at.netns, 'net/ipv4/tcp_ehash_entries') ?? 0), 4096);
  t.throws(() => setSettings(at.netns, { 'net/ipv4/nothing': 1 }), { code: 'ENOENT' });
  removeNamespace(at.netns);
  t.false(isNamespace(at.netns));
  removeNamespace(at.netns);
});

async function loopbackUp(netns: string): Promise<void> {
  await changeNetwork(netns, [netlinkRequest(setLink({ name: 'lo', up: true }))]);
}

test('canBind: true for a free port, false for an address that the namespace does not have', async (t) => {
  await using at = place();
  await loopbackUp(at.netns);
  const bind = (protocol: 'tcp' | 'udp', address: string): boolean =>
    inNetworkNamespace(at.netns, () => canBind(protocol, address, 4_000));
  t.true(bind('tcp', '0.0.0.0') && bind('udp', '127.0.0.1'));
  t.false(bind('tcp', '192.0.2.1'), 'nobody’s address');
  const rows = inNetworkNamespace(at.netns, () => readFileSync('/proc/thread-self/net/tcp', 'utf8'));
  t.is(rows.trim().split('\n').length, 1);
  t.true(Array.isArray(openSockets('self', 'tcp')));
});

test('forgetFlows: deletes the entries of one protocol whose replies come from the given addresses', async (t) => {
  await using at = place();
  await loopbackUp(at.netns);
  const add = (source: string, port: number, protocol: readonly string[] = ['udp']): void => {
    const tuple = [
      '-p',
      ...protocol,
      '-s',
      '10.0.0.9',
      '-d',
      '10.0.0.200',
      '--sport',
      String(port),
      '--dport',
      '80',
    ];
    const ends = ['--reply-port-src', '80', '--reply-port-dst', String(port)];
    const reply = ['-r', source, '-q', '10.0.0.9', ...ends, '-t', '60'];
    execFileSync('nsenter', [`--net=${at.netns}`, 'conntrack', '-I', ...tuple, ...reply], {
      stdio: 'ignore',
    });
  };
  add('10.0.0.1', 1_000);
  add('10.0.0.1', 1_001);
  add('10.0.0.2', 1_002);
  add('10.0.0.3', 1_003);
  add('10.0.0.1', 1_004, ['sctp', '--state', 'ESTABLISHED', '--orig-vtag', '1', '--reply-vtag', '2']);
  t.is(await forgetFlows(at.netns, 'closed tcp', new Set(['10.0.0.1']), modules), 0);
  t.is(await forgetFlows(at.netns, 'udp', new Set(['10.0.0.1']), modules), 2);
  t.is(await forgetFlows(at.netns, 'udp', new Set(['10.0.0.1', '10.0.0.2']), modules), 1);
  t.is(await forgetFlows(at.netns, 'all', new Set(['10.0.0.1']), modules), 1, 'the SCTP association');
  const left = await queryProgram(at.netns, ['conntrack', '-L'], modules);
  t.true(left.includes('src=10.0.0.3 ') && !left.includes('src=10.0.0.2 ') && !left.includes('sctp'));
});

test('forgetFlows: deletes closed TCP connections alone if asked for these', async (t) => {
  await using at = place();
  await loopbackUp(at.netns);
  for (const [port, state] of [
    ['1000', 'TIME_WAIT'],
    ['1001', 'ESTABLISHED'],
  ] as const) {
    const tuple = ['-p', 'tcp', '-s', '10.0.0.9', '-d', '10.0.0.1', '--sport', port, '--dport', '80'];
    const command = ['conntrack', '-I', ...tuple, '--state', state, '-t', '60'];
    execFileSync('nsenter', [`--net=${at.netns}`, ...command], { stdio: 'ignore' });
  }
  t.is(await forgetFlows(at.netns, 'closed tcp', new Set(['10.0.0.1']), modules), 1);
  const left = await queryProgram(at.netns, ['conntrack', '-L'], modules);
  t.true(left.includes('sport=1001 ') && !left.includes('sport=1000 '));
});

test('deleteFlows: a connection that has taken the ports of a listed one meanwhile is kept', async (t) => {
  await using at = place();
  await loopbackUp(at.netns);
  const conntrack = (...args: readonly string[]): string =>
    execFileSync('nsenter', [`--net=${at.netns}`, 'conntrack', ...args], { encoding: 'utf8', stdio: 'pipe' });
  const flow = ['-p', 'udp', '-s', '10.0.0.9', '-d', '10.0.0.200', '--sport', '1000', '--dport', '80'];
  const answeredBy = (address: string): readonly string[] => {
    const ports = ['--reply-port-src', '80', '--reply-port-dst', '1000'];
    return [...flow, '-r', address, '-q', '10.0.0.9', ...ports, '-t', '60'];
  };
  conntrack('-I', ...answeredBy('10.0.0.1'));
  const listed = parseFlows(conntrack('-L', '-o', 'id'));
  conntrack('-D', ...flow);
  conntrack('-I', ...answeredBy('10.0.0.2'));
  await deleteFlows(at.netns, listed);
  t.regex(conntrack('-L'), /src=10\.0\.0\.2 /);
  await deleteFlows(at.netns, parseFlows(conntrack('-L', '-o', 'id')));
  t.notRegex(conntrack('-L'), /src=10\.0\.0\.2 /);
});

/** Port 80 answers, port 81 closes when the request has arrived, without reading it. */
const SERVER = `
  const { readFileSync } = require('node:fs');
  const { createServer } = require('node:net');
  createServer((socket) => socket.once('data', () => socket.end('answer')).resume()).listen(80);
  // Port 0x51, state ESTABLISHED, and bytes in the receive queue.
  const hasRequest = () => /:0051 \\S+ 01 0+:0*[1-9A-F]/.test(readFileSync('/proc/net/tcp', 'latin1'));
  const closeUnread = (socket) => (hasRequest() ? socket.destroy() : setTimeout(closeUnread, 5, socket));
  createServer({ pauseOnConnect: true }, closeUnread).listen(81, '0.0.0.0', () => console.log('listening'));`;
/** Sends one request after the other to an address, five to each port. */
const CLIENT = `
  const { connect } = require('node:net');
  const ask = (port) => new Promise((done) => {
    connect(port, '10.0.0.1').on('error', () => undefined).on('close', done).resume().write('request');
  });
  (async () => {
    for (const port of [80, 81, 82]) for (let count = 0; count < 5; count++) await ask(port);
  })();`;

test('connections: the kernel counts those that a namespace accepts, refuses and resets', async (t) => {
  await using at = place();
  await using other = place();
  const run = (netns: string, ...command: readonly string[]): string =>
    execFileSync('nsenter', [`--net=${netns}`, ...command], { encoding: 'utf8' });
  const server = spawn('nsenter', [`--net=${at.netns}`, process.execPath, '-e', SERVER]);
  try {
    await once(server.stdout, 'data');
    run(
      other.netns,
      'ip',
      'link',
      'add',
      'eth0',
      'type',
      'veth',
      'peer',
      'eth0',
      'netns',
      String(server.pid),
    );
    for (const [netns, address] of [
      [at.netns, '10.0.0.1/24'],
      [other.netns, '10.0.0.2/24'],
    ] as const) {
      run(netns, 'ip', 'address', 'add', address, 'dev', 'eth0');
      run(netns, 'ip', 'link', 'set', 'eth0', 'up');
    }
    run(other.netns, process.execPath, '-e', CLIENT);
    t.deepEqual(readConnections(server.pid ?? 0), { accepted: 10, refused: 5, reset: 5 });
  } finally {
    server.kill();
    await once(server, 'exit');
  }
  t.is(readConnections(2 ** 30), undefined);
});
