import { closeSync } from 'node:fs';
import { sendDescriptors } from '#agent/core/linux/descriptors.ts';
import { rawSocket, SOCKET_CONSTANTS, unixAddress } from '#agent/core/linux/sys.ts';
import type { SocketStore } from '#agent/net/dns/resolver.ts';
import type { Clock } from '#proto/base/clock.ts';
import type { Log } from '#proto/base/log.ts';
import { type PassedDescriptor, passedDescriptors, STORED_PREFIX } from './passed-descriptors.ts';

/**
 * Tells systemd the state of this `Type=notify` service, such as `READY=1` (sd_notify(3)). Does nothing without
 * NOTIFY_SOCKET.
 */
export function notifyServiceManager(
  state: string,
  log: Log,
  address = process.env['NOTIFY_SOCKET'],
  descriptors: readonly number[] = [],
): void {
  if (address === undefined || address === '') return;
  const fd = rawSocket.open(SOCKET_CONSTANTS.AF_UNIX, SOCKET_CONSTANTS.DGRAM | SOCKET_CONSTANTS.CLOEXEC, 0);
  try {
    // A leading @ means the abstract namespace, whose names begin with a zero byte (unix(7)).
    const isAbstract = address.startsWith('@');
    const name = unixAddress(isAbstract ? `\0${address.slice(1)}` : address);
    rawSocket.connect(fd, isAbstract ? name.subarray(0, -1) : name);
    if (descriptors.length > 0) sendDescriptors(fd, Buffer.from(state), descriptors);
    else rawSocket.send(fd, Buffer.from(state));
  } catch (error) {
    log.warn('cannot tell systemd the state of this service', { address, state, err: error });
  } finally {
    closeSync(fd);
  }
}

/**
 * Returns a store that lets systemd keep sockets open until the service stops for good (`FileDescriptorStoreMax` of the
 * unit). Stores nothing without NOTIFY_SOCKET.
 */
export function serviceSocketStore(
  log: Log,
  address = process.env['NOTIFY_SOCKET'],
  passed: readonly PassedDescriptor[] = passedDescriptors(),
): SocketStore {
  return {
    take: (name) => passed.filter((one) => one.name === STORED_PREFIX + name).map(({ fd }) => fd),
    // FDPOLL=0: systemd keeps a socket also after an error on it.
    store: (name, descriptors) =>
      notifyServiceManager(`FDSTORE=1\nFDPOLL=0\nFDNAME=${STORED_PREFIX}${name}`, log, address, descriptors),
  };
}

const US_PER_MS = 1_000;

/**
 * Tells systemd twice in each watchdog period that the event loop runs (`WatchdogSec` of the unit). Without that, systemd
 * restarts the daemon. Does nothing if the unit has no watchdog.
 */
export function answerWatchdog(
  clock: Pick<Clock, 'timer'>,
  notify: (state: string) => void,
  periodUs = Number(process.env['WATCHDOG_USEC'] ?? 0),
): Disposable {
  let cancel = (): void => undefined;
  const answer = (): void => {
    notify('WATCHDOG=1');
    cancel = clock.timer(periodUs / US_PER_MS / 2, answer);
  };
  if (periodUs > 0) answer();
  return { [Symbol.dispose]: () => cancel() };
}
