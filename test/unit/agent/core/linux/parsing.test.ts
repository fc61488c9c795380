import { mkdirSync, mkdtempSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'ava';
import { parseMountInfo } from '#agent/core/linux/files/mounts.ts';
import { pathInRoot } from '#agent/core/linux/files/root-path.ts';
import { connectionsIn } from '#agent/core/linux/net/net-stats.ts';
import { isAlive, processRef, signalProcess } from '#agent/core/linux/processes/process.ts';
import { runtimeFailure } from '#agent/core/linux/processes/runtime-failure.ts';
import { signalNumber } from '#agent/core/linux/processes/signals.ts';
import { shellQuoted } from '#proto/base/shell.ts';

test('mounts: parses escaped targets, type, options and propagation', (t) => {
  const text =
    '36 35 98:0 /mnt1 /mnt\\0402 rw,noatime shared:1 - ext3 /dev/root rw,errors=continue\n' +
    '31 23 0:28 / /sys/fs/cgroup rw - cgroup cgroup rw,cpu,cpuacct\n32 1 0:1 / /x rw master:1 - tmpfs t rw\n';
  t.deepEqual(parseMountInfo(text), [
    {
      root: '/mnt1',
      target: '/mnt 2',
      type: 'ext3',
      source: '/dev/root',
      options: ['rw', 'noatime'],
      superOptions: ['rw', 'errors=continue'],
      propagation: 'shared',
    },
    {
      root: '/',
      target: '/sys/fs/cgroup',
      type: 'cgroup',
      source: 'cgroup',
      options: ['rw'],
      superOptions: ['rw', 'cpu', 'cpuacct'],
      propagation: 'private',
    },
    {
      root: '/',
      target: '/x',
      type: 'tmpfs',
      source: 't',
      options: ['rw'],
      superOptions: ['rw'],
      propagation: 'slave',
    },
  ]);
});

test('paths in a root: symbolic links cannot lead outside it', (t) => {
  const root = mkdtempSync(join(tmpdir(), 'shoal-test-root-'));
  try {
    mkdirSync(join(root, 'a/b'), { recursive: true });
    symlinkSync('/etc', join(root, 'absolute'));
    symlinkSync('../../../..', join(root, 'a/up'));
    symlinkSync('loop', join(root, 'loop'));
    t.is(pathInRoot(root, '/a/./b/../b'), join(root, 'a/b'));
    t.is(pathInRoot(root, '/absolute/passwd'), join(root, 'etc/passwd'));
    t.is(pathInRoot(root, '/a/up/x'), join(root, 'x'));
    t.is(pathInRoot(root, '/not/there'), join(root, 'not/there'));
    t.throws(() => pathInRoot(root, '/loop'), { code: 'ELOOP' } as object);
  } finally {
    rmSync(root, { recursive: true });
  }
});

test('signals: parsed from names, numbers and real-time offsets; other text is refused', (t) => {
  t.is(signalNumber('SIGTERM'), 15);
  t.is(signalNumber('kill'), 9);
  t.is(signalNumber('12'), 12);
  t.is(signalNumber('RTMIN+3'), 37);
  for (const wrong of ['', 'NOSIG', '0', '65', 'RTMIN+99', '-1'])
    t.throws(() => signalNumber(wrong), { message: `invalid signal: ${wrong}` });
});

test('quoting: special characters keep their literal meaning', (t) => {
  t.is(shellQuoted('/a/b-c_d.e'), '/a/b-c_d.e');
  t.is(shellQuoted("it's $HOME"), `'it'\\''s $HOME'`);
  t.is(shellQuoted(''), "''");
});

test('processes: a later process with the same pid is not mistaken for the original', (t) => {
  const own = processRef(process.pid);
  t.true(own !== undefined && isAlive(own));
  t.false(isAlive({ pid: process.pid, startTime: 1 }));
  t.false(signalProcess({ pid: process.pid, startTime: 1 }, 9));
  t.is(processRef(2 ** 22), undefined);
});

test("runtime errors: crun's messages become Docker's messages and exit codes", (t) => {
  const of = (message: string) => runtimeFailure('create', message, 'cmd');
  t.is(of('executable file `cmd` not found in $PATH: No such file or directory').exitCode, 127);
  t.regex(
    of('executable file `cmd` not found in $PATH: No such').message,
    /exec: "cmd": executable file not found in \$PATH/,
  );
  t.regex(
    of('executable file `/a/b` not found in $PATH: No such').message,
    /stat \/a\/b: no such file or directory/,
  );
  t.is(of('open executable: Permission denied').exitCode, 126);
  t.is(of('open executable: Operation not permitted').exitCode, 126);
  t.is(of('something else').exitCode, 128);
  t.regex(runtimeFailure('exec', 'chdir `/x`: No such file', 'cmd').message, /^OCI runtime exec failed: /);
});

/** Returns counters as /proc/net/snmp and /proc/net/netstat show them. */
function counterLines(tcp: Readonly<Record<string, number>>, ext: Readonly<Record<string, number>>): string {
  const pair = (name: string, counters: object): string =>
    `${name}: ${Object.keys(counters).join(' ')}\n${name}: ${Object.values(counters).join(' ')}\n`;
  return (
    pair('Ip', { Forwarding: 1 }) + pair('Tcp', tcp) + pair('Udp', { OutRsts: 99 }) + pair('TcpExt', ext)
  );
}

test('connections: refused and reset ones are told apart, and data after the end of a connection is no failure', (t) => {
  const tcp = { ActiveOpens: 0, PassiveOpens: 42, OutRsts: 20 };
  const ext = { TCPAbortOnData: 12, TCPAbortOnClose: 3 };
  t.deepEqual(connectionsIn(counterLines(tcp, ext)), { accepted: 42, refused: 5, reset: 3 });
  t.is(connectionsIn('Ip: Forwarding\nIp: 1\n'), undefined);
});

test('connections: as many resets as the namespace has opened connections count as theirs', (t) => {
  const failed = (ActiveOpens: number) => {
    const tcp = { ActiveOpens, PassiveOpens: 0, OutRsts: 8 };
    const { refused, reset } = connectionsIn(counterLines(tcp, { TCPAbortOnClose: 3 })) ?? t.fail();
    return [refused, reset];
  };
  t.deepEqual([0, 2, 5, 9].map(failed), [
    [5, 3],
    [5, 1],
    [3, 0],
    [0, 0],
  ]);
});
