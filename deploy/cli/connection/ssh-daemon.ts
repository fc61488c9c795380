import { once } from 'node:events';
import { refused, ShoalError } from '#proto/base/errors.ts';
import { USUAL_SOCKET } from '#proto/http/hosts.ts';
import { EngineClient } from '../engine-client.ts';
import { NO_SHOAL, openRelay, relayCommand } from '../ssh/relay.ts';
import { sshArguments, sshFailure, startSsh } from '../ssh/ssh.ts';
import { type SshTarget, sshAddressOf } from '../ssh/target.ts';
import { Server } from './server.ts';

/** The Unix socket of a server's daemon, with every right. */
export interface SshDaemon {
  readonly target: SshTarget;
  readonly client: EngineClient;
}

interface ConnectOpts {
  /** ssh and sudo may ask for a password, or whether to trust the host. */
  readonly mayAsk: boolean;
  readonly jumpHost?: SshTarget;
}

const NO_RIGHT = 77;
/** Uses sudo only for a user who cannot open the socket `$0`. */
const WITH_RIGHT = `if [ -w "$0" ] || [ ! -e "$0" ]; then exec "$@"; fi; sudo -n true 2>/dev/null || exit ${NO_RIGHT}; exec sudo -n "$@"`;
/** The limit of a login without a terminal: ssh-agent may wait for a confirmation. */
const UNATTENDED_MS_MAX = 30_000;

/** Connects as root, as a member of the group shoal, or by sudo. The connection ends with `stack`. */
export async function openDaemon(
  target: SshTarget,
  opts: ConnectOpts,
  stack: DisposableStack,
): Promise<SshDaemon> {
  const { host, socket = USUAL_SOCKET } = target;
  const words = ['sh', '-c', WITH_RIGHT, socket, ...relayCommand(socket)];
  const ssh = startSsh(sshArguments(target, words, flagsOf(opts)), { detached: !opts.mayAsk });
  stack.defer(() => void ssh.child.kill());
  const opened = await Promise.race([openRelay(ssh, host), ...(opts.mayAsk ? [] : [noAnswer(host)])]);
  if ('connect' in opened) return { target, client: new EngineClient(() => opened.connect()) };
  if (opened.code === NO_SHOAL)
    throw refused(
      `Shoal is not installed on ${host}: name another node, or set it up with "shoal cluster create"`,
    );
  if (opened.code !== NO_RIGHT) throw sshFailure(target, opened);
  if (opts.mayAsk && socket === USUAL_SOCKET && opts.jumpHost === undefined)
    return stack.use(await Server.open(sshAddressOf(target)));
  throw refused(
    `the user on ${host} may not use the daemon, and sudo is missing, refuses or wants a password: log in as root, or add the user to the group shoal`,
  );
}

function flagsOf({ mayAsk, jumpHost }: ConnectOpts): string[] {
  const jump = jumpHost === undefined ? [] : ['-J', sshAddressOf({ ...jumpHost, socket: '' })];
  return ['-o', 'ConnectTimeout=10', ...(mayAsk ? [] : ['-o', 'BatchMode=yes']), ...jump];
}

async function noAnswer(host: string): Promise<never> {
  await once(AbortSignal.timeout(UNATTENDED_MS_MAX), 'abort');
  throw new ShoalError('UNAVAILABLE', `ssh to ${host}: no login within ${UNATTENDED_MS_MAX / 1_000} seconds`);
}
