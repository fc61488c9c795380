import { connect } from 'node:net';
import type { Clock } from '../base/clock.ts';

/** Long enough for the kernel to send its SYN three times, so that a lost packet does not matter. */
const ANSWER_MS_MAX = 4_000;
/** An "unreachable" error within this time comes from a firewall. A later one means that the host is not on its network. */
const REFUSED_MS_MAX = 1_000;
const NO_PATH = ['EHOSTUNREACH', 'ENETUNREACH', 'EHOSTDOWN'];

/**
 * Returns whether the machine at `address` (host:port) accepts or refuses a TCP connection; either shows that its kernel
 * runs. Also returns true for a local error or an invalid address, because these say nothing about the remote machine.
 * With `needsPath`, every "unreachable" error counts as no response, also that of a firewall.
 */
export function machineAnswers(
  address: string,
  { clock }: { readonly clock: Pick<Clock, 'monotonicMs' | 'timer'> },
  { needsPath = false } = {},
): Promise<boolean> {
  const colon = address.lastIndexOf(':');
  const port = Number(address.slice(colon + 1));
  if (!(port > 0 && port < 65_536)) return Promise.resolve(true);
  const startedMs = clock.monotonicMs();
  return new Promise((resolve) => {
    const host = address.slice(0, colon).replace(/^\[|\]$/g, '');
    const socket = connect({ host, port });
    const end = (answers: boolean): void => {
      cancel();
      socket.destroy();
      resolve(answers);
    };
    // After a stall of this process, timers run before a response that has arrived is read.
    const cancel = clock.timer(ANSWER_MS_MAX, () => void setImmediate(end, false));
    socket.on('connect', () => end(true));
    socket.on('error', ({ code }: NodeJS.ErrnoException) => {
      const isLate = clock.monotonicMs() - startedMs > REFUSED_MS_MAX;
      if (needsPath && NO_PATH.includes(code ?? '')) end(false);
      else end(!(isLate && (code === 'EHOSTUNREACH' || code === 'ETIMEDOUT')));
    });
  });
}
