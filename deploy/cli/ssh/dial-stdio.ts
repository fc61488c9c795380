import type { Duplex } from 'node:stream';
import { sshArguments, sshFailure, startSsh } from './ssh.ts';
import type { SshTarget } from './target.ts';

/** Returns the arguments of `ssh` with which docker's client connects to a daemon. The server needs `docker`. */
export function dialArguments(target: SshTarget): string[] {
  const socket = target.socket === undefined ? [] : ['--host', `unix://${target.socket}`];
  return sshArguments(target, ['docker', ...socket, 'system', 'dial-stdio']);
}

/** Opens one connection through an `ssh` of its own. If ssh exits with an error, the stream fails with ssh's message. */
export function dialStdio(target: SshTarget): Duplex {
  const { Duplex } = process.getBuiltinModule('node:stream');
  const { child, ended } = startSsh(dialArguments(target));
  const connection = new Duplex({
    read: () => void child.stdout.resume(),
    write: (chunk, _encoding, done) => void child.stdin.write(chunk, () => done()),
    final: (done) => void child.stdin.end(() => done()),
    destroy: (error, done) => {
      child.kill();
      done(error);
    },
  });
  child.stdout.on('data', (data: Uint8Array) => void (connection.push(data) || child.stdout.pause()));
  void ended.then((end) =>
    end.code === 0 ? connection.push(null) : connection.destroy(sshFailure(target, end)),
  );
  return connection;
}
