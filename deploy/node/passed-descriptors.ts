/** First file descriptor that systemd passes (sd_listen_fds(3)). */
const PASSED_FROM = 3;
/** Name prefix of the descriptors that an earlier daemon stored in systemd. All other descriptors come from socket units. */
export const STORED_PREFIX = 'stored-';

export interface PassedDescriptor {
  readonly fd: number;
  readonly name: string;
}

/** Returns the file descriptors that systemd passed to this process. */
export function passedDescriptors(env = process.env): PassedDescriptor[] {
  if (env['LISTEN_PID'] !== String(process.pid)) return [];
  const names = env['LISTEN_FDNAMES']?.split(':') ?? [];
  return Array.from({ length: Number(env['LISTEN_FDS'] ?? 0) }, (_, index) => ({
    fd: PASSED_FROM + index,
    name: names[index] ?? '',
  }));
}
