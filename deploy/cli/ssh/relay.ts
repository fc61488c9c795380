import type { ClientHttp2Session } from 'node:http2';
import type { Duplex } from 'node:stream';
import { ShoalError } from '#proto/base/errors.ts';
import { USUAL_SOCKET } from '#proto/http/hosts.ts';
import { type SshEnd, type SshProcess, START_MARK, skipGreeting } from './ssh.ts';

/*
 * Carries any number of connections to a daemon through one `ssh`, each as a stream of HTTP/2. The program at the other
 * end is sent with the command and runs on the Node of Shoal's package, so the server may have any release.
 */

/** With the default of 64 KiB, a build context would need a round trip for each 64 KiB. */
const WINDOW_BYTES = 4 << 20;
const SESSION_BYTES = 256 << 20;
const SESSION_OPTS = { settings: { initialWindowSize: WINDOW_BYTES }, maxSessionMemory: 512 };
/** The exit status of a server without Shoal. */
export const NO_SHOAL = 127;

/** Has neither apostrophes nor backslashes, which login shells read in different ways. */
const PROGRAM = `
const { stdin, stdout, argv, exit } = process;
stdout.write("${START_MARK}" + String.fromCharCode(10));
const line = require("stream").Duplex.from({ readable: stdin, writable: stdout });
const session = require("http2").performServerHandshake(line, ${JSON.stringify(SESSION_OPTS)});
session.setLocalWindowSize(${SESSION_BYTES});
session.on("error", () => exit(1)).on("close", () => exit());
stdin.on("end", () => exit());
session.on("stream", (stream) => {
  const socket = require("net").connect({ path: argv[1], allowHalfOpen: true });
  stream.on("error", () => {}).on("close", () => socket.destroy());
  socket.on("connect", () => {
    if (stream.destroyed) return;
    stream.respond();
    stream.pipe(socket).pipe(stream);
  });
  socket.on("error", ({ code }) => {
    if (stream.headersSent || stream.destroyed) stream.end();
    else stream.respond({ ":status": 502, code }, { endStream: true });
    stream.resume();
  });
});`.replaceAll(/\n */g, ' ');

const SCRIPT = [
  `shoal=$(command -v shoal) || exit ${NO_SHOAL}`,
  'here=$(dirname "$(readlink -f "$shoal")")',
  '. "$here/find-node.sh"',
  'exec "$node" -e "$1" "$2"',
].join('; ');

const REMEDIES: Readonly<Record<string, string>> = {
  EACCES: 'log in as root, or add the user to the group shoal',
};

/** Returns the words of the command that runs the other end. */
export function relayCommand(socket: string = USUAL_SOCKET): string[] {
  return ['sh', '-c', SCRIPT, 'shoal', PROGRAM, socket];
}

export interface Relay {
  /** Opens a connection to the daemon. */
  connect(): Promise<Duplex>;
}

/** `ssh` must run `relayCommand`. Returns how it has ended if the other end does not start. */
export async function openRelay({ child, ended }: SshProcess, host: string): Promise<Relay | SshEnd> {
  if (!(await skipGreeting(child.stdout))) return await ended;
  const { Duplex } = process.getBuiltinModule('node:stream');
  const session = process.getBuiltinModule('node:http2').connect('http://shoal', {
    ...SESSION_OPTS,
    // @ts-expect-error Node documents this pair of streams, but @types/node has only the pair of web streams.
    createConnection: () => Duplex.from({ readable: child.stdout, writable: child.stdin }),
  });
  // Each stream reports the failure.
  session.on('error', () => undefined).on('connect', () => session.setLocalWindowSize(SESSION_BYTES));
  return { connect: () => connectThrough(session, host) };
}

function connectThrough(session: ClientHttp2Session, host: string): Promise<Duplex> {
  return new Promise((resolve, reject) => {
    const lost = (): void => reject(new ShoalError('UNAVAILABLE', `the SSH connection to ${host} has ended`));
    if (session.closed || session.destroyed) return lost();
    const stream = session.request({ ':method': 'POST' }).on('error', lost).on('close', lost);
    stream.on('response', ({ code }) => {
      if (code === undefined) return resolve(stream);
      const remedy = REMEDIES[String(code)] ?? 'see "systemctl status shoal" there';
      reject(new ShoalError('UNAVAILABLE', `cannot reach the Shoal daemon on ${host} (${code}): ${remedy}`));
      stream.destroy();
    });
  });
}
