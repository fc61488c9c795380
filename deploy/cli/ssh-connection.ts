import type { Duplex } from 'node:stream';
import { invalid, ShoalError } from '#proto/base/errors.ts';

/** Bytes of ssh's messages that an error shows. */
const MESSAGE_BYTES_MAX = 4096;

/** Returns the arguments of `ssh` that connect to the daemon at `ssh://[USER@]HOST[:PORT][/SOCKET]`, as docker's client does. */
export function sshArguments(address: string): string[] {
  const { username, hostname, port, pathname, password } = new URL(address);
  if (hostname === '' || password !== '')
    throw invalid(`invalid host ${address}: expected ssh://[USER@]HOST[:PORT], without a password`);
  const socket = pathname.length > 1 ? ['--host', `unix://${decodeURIComponent(pathname)}`] : [];
  return [
    ...(username === '' ? [] : ['-l', decodeURIComponent(username)]),
    ...(port === '' ? [] : ['-p', port]),
    ...['-o', 'ConnectTimeout=30', '-T', '--', hostname.replace(/^\[|\]$/g, '')],
    ...['docker', ...socket, 'system', 'dial-stdio'],
  ];
}

/** Opens a connection to the daemon through `ssh`. If ssh exits with an error, the stream fails with ssh's message. */
export function connectBySsh(address: string): Duplex {
  const { Duplex } = process.getBuiltinModule('node:stream');
  const child = process.getBuiltinModule('node:child_process').spawn('ssh', sshArguments(address));
  const connection = new Duplex({
    read: () => void child.stdout.resume(),
    // Write errors are ignored: ssh then exits, and its message has the cause.
    write: (chunk, _encoding, done) => void child.stdin.write(chunk, () => done()),
    final: (done) => void child.stdin.end(() => done()),
    destroy: (error, done) => {
      child.kill();
      done(error);
    },
  });
  let message = '';
  child.stdin.on('error', () => undefined);
  child.stdout.on('data', (data: Uint8Array) => void (connection.push(data) || child.stdout.pause()));
  child.stderr.on('data', (data: Uint8Array) => {
    message = (message + data).slice(-MESSAGE_BYTES_MAX);
  });
  child.on('error', (error) => connection.destroy(error));
  child.on('close', (code) => {
    if (code === 0) connection.push(null);
    else
      connection.destroy(
        new ShoalError('UNAVAILABLE', message.trim() || `ssh to ${address} ended with status ${code}`),
      );
  });
  return connection;
}
