import { invalid } from '../base/errors.ts';
import { parseBoolean } from '../base/text.ts';
import { ATTRIBUTE_OPTIONS, checkAttributeOptions } from './attribute-options.ts';
import { SYSLOG_OPTIONS, syslogSettings } from './syslog-options.ts';

const MIB = 1024 * 1024;

/** Options of the file that a forwarding driver sends its lines from. Docker calls it the cache. */
const CACHE_OPTIONS = ['cache-disabled', 'cache-max-size', 'cache-max-file', 'cache-compress'];
const FILE_OPTIONS = ['max-size', 'max-file', 'compress'];
/** Containers never wait for their log, so these options of every driver change nothing. */
const MODE_OPTIONS = ['mode', 'max-buffer-size'];

const OPTIONS = {
  journald: [...CACHE_OPTIONS, ...MODE_OPTIONS, ...ATTRIBUTE_OPTIONS],
  'json-file': [...FILE_OPTIONS, ...MODE_OPTIONS, ...ATTRIBUTE_OPTIONS],
  local: [...FILE_OPTIONS, ...MODE_OPTIONS],
  none: undefined,
  syslog: [...CACHE_OPTIONS, ...MODE_OPTIONS, ...ATTRIBUTE_OPTIONS, ...SYSLOG_OPTIONS],
} as const;

type LogDriver = keyof typeof OPTIONS;
export interface WithLogConfig {
  readonly LogConfig?: { readonly Type?: string; readonly Config?: Readonly<Record<string, string>> | null };
}

/** Log drivers that Shoal supports. */
export const LOG_DRIVERS: readonly string[] = Object.keys(OPTIONS);

/** Log driver and rotation limits of a container. */
export interface LogSettings {
  readonly driver: LogDriver;
  /** Size at which a log file is rotated; absent for no limit. */
  readonly bytesMax?: number;
  /** Number of log files, including the current one. */
  readonly filesMax: number;
}

const UNITS: Readonly<Record<string, number>> = { '': 1, b: 1, k: 1024, m: MIB, g: 1024 * MIB };

/** Parses `--log-driver` and the options that limit its files. Throws INVALID_ARGUMENT for invalid values. */
export function logOptions({ LogConfig }: WithLogConfig): LogSettings {
  const driver = driverOf(LogConfig?.Type);
  if (driver === 'none') return { driver, filesMax: 1 };
  const prefix = driver === 'journald' || driver === 'syslog' ? 'cache-' : '';
  const { [`${prefix}max-size`]: size, [`${prefix}max-file`]: files } = LogConfig?.Config ?? {};
  const filesMax = Number(files ?? (driver === 'json-file' ? 1 : 5));
  if (!Number.isInteger(filesMax) || filesMax < 1)
    throw invalid(`invalid value for ${prefix}max-file: ${files}: must be 1 or more`);
  if (driver === 'json-file' && (!size || size === '-1')) return { driver, filesMax };
  return { driver, bytesMax: size ? parseSize(size, `${prefix}max-size`) : 20 * MIB, filesMax };
}

/** Throws INVALID_ARGUMENT for an unknown driver, an option that the driver does not have, or an invalid value. */
export function checkLogOptions(config: WithLogConfig): void {
  const { driver } = logOptions(config);
  const known: readonly string[] | undefined = OPTIONS[driver];
  if (known === undefined) return;
  const options = config.LogConfig?.Config ?? {};
  const unknown = Object.keys(options).find((name) => !known.includes(name));
  if (unknown !== undefined) throw invalid(`unknown log opt '${unknown}' for ${driver} log driver`);
  if (parseBoolean(options['cache-disabled'] ?? ''))
    throw invalid(
      `cache-disabled: the ${driver} log driver sends its lines from that file. Limit it with cache-max-size and cache-max-file`,
    );
  checkAttributeOptions(options);
  if (driver === 'syslog') syslogSettings(options);
}

function driverOf(name: string | undefined): LogDriver {
  if (!name) return 'json-file';
  if (LOG_DRIVERS.includes(name)) return name as LogDriver;
  // Clients compare the whole message with Docker's.
  throw invalid(`logger: no log driver named '${name}' is registered`);
}

function parseSize(text: string, option: string): number {
  const [, number = '', unit = ''] = /^(\d+(?:\.\d+)?)\s*([bkmg]?)i?b?$/i.exec(text) ?? [];
  const bytes = Number(number) * (UNITS[unit.toLowerCase()] ?? 1);
  if (number === '' || bytes < 1)
    throw invalid(`invalid size: '${text}': ${option} takes a number and a unit, such as 10m`);
  return Math.floor(bytes);
}
