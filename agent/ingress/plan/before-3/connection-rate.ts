import { type Capacity, headroomOf, type Limits, type Measurement, usedBytesOf } from '../capacity.ts';
import { UNWATCHED } from '../config/names.ts';
import { type Lines, quoted } from '../config/syntax.ts';
import { beforeVersion } from './syntax.ts';

/*
 * `set maxconn frontend` deadlocks HAProxy 2.6.12 if connections wait. So there, `maxconn` stays at what idle connections may
 * use, and the rate of TLS handshakes moves in its place. Internal connections have no TLS.
 */

/** The oldest version with which the command has been tested. */
const SAFE_VERSION = '3.0.11';

export function startingRateLines(connections: string): Lines {
  return beforeVersion(SAFE_VERSION, [
    `maxsslrate ${connections}`,
    `setenv ${UNWATCHED.connections} ${quoted(rateCommand(0))}`,
  ]);
}

/** Replaces an earlier `maxconn` of a frontend. */
export function fixedLimitLines(capacity: Capacity): Lines {
  return beforeVersion(SAFE_VERSION, [`maxconn ${headroomOf(capacity, 0, 0).connections}`]);
}

/** Allows as many handshakes in a second as connections have ended, and as fit besides. Undefined for later versions. */
export function rateLimitsOf(
  capacity: Capacity,
  { workers, load, previous, elapsedMs }: Measurement,
): Limits | undefined {
  if (load.version.localeCompare(SAFE_VERSION, 'en', { numeric: true }) >= 0) return undefined;
  const more = headroomOf(capacity, usedBytesOf(capacity, workers));
  const endedPerSecond = ((load.endedTls - previous.endedTls) * 1_000) / Math.max(1, elapsedMs);
  const rate = Math.max(1, Math.floor(endedPerSecond + more.connections));
  return { more, commands: [rateCommand(rate)] };
}

/** 0 is no limit. */
function rateCommand(rate: number): string {
  return `set rate-limit ssl-sessions global ${rate}`;
}
