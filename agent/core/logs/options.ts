import { invalid } from '#proto/base/errors.ts';
import type { HostConfig } from '../containers/container-types.ts';

const MIB = 1024 * 1024;

/** Log drivers that Shoal supports. */
export const LOG_DRIVERS: readonly string[] = ['json-file', 'local', 'none'];

/** Log driver and rotation limits of a container. */
export interface LogSettings {
  readonly driver: 'json-file' | 'local' | 'none';
  /** Size at which a log file is rotated; absent for no limit. */
  readonly bytesMax?: number;
  /** Number of log files, including the current one. */
  readonly filesMax: number;
}

const UNITS: Readonly<Record<string, number>> = { '': 1, b: 1, k: 1024, m: MIB, g: 1024 * MIB };

/** Parses `--log-driver` and `--log-opt max-size, max-file`. Throws INVALID_ARGUMENT for invalid values. */
export function logOptions({ LogConfig }: Pick<HostConfig, 'LogConfig'>): LogSettings {
  const driver = LogConfig?.Type || 'json-file';
  const options = LogConfig?.Config ?? {};
  const size = options['max-size'];
  const files = Number(options['max-file'] ?? (driver === 'local' ? 5 : 1));
  if (!Number.isInteger(files) || files < 1)
    throw invalid(`invalid value for max-file: ${options['max-file']}: must be 1 or more`);
  if (driver === 'none') return { driver, filesMax: 1 };
  if (driver === 'local') return { driver, bytesMax: size ? parseSize(size) : 20 * MIB, filesMax: files };
  return {
    driver: 'json-file',
    filesMax: files,
    ...(size && size !== '-1' ? { bytesMax: parseSize(size) } : {}),
  };
}

const OPTIONS: Readonly<Record<string, readonly string[]>> = {
  'json-file': [
    ...['max-size', 'max-file', 'compress', 'mode', 'max-buffer-size'],
    ...['labels', 'labels-regex', 'env', 'env-regex', 'tag'],
  ],
  local: ['max-size', 'max-file', 'compress', 'mode', 'max-buffer-size'],
};

/** Throws INVALID_ARGUMENT for an option that the driver does not have. */
export function checkLogOptions({ LogConfig }: Pick<HostConfig, 'LogConfig'>): void {
  const driver = LogConfig?.Type || 'json-file';
  const known = OPTIONS[driver];
  const unknown = Object.keys(LogConfig?.Config ?? {}).find((name) => known && !known.includes(name));
  if (unknown !== undefined) throw invalid(`unknown log opt '${unknown}' for ${driver} log driver`);
}

function parseSize(text: string): number {
  const [, number = '', unit = ''] = /^(\d+(?:\.\d+)?)\s*([bkmg]?)b?$/i.exec(text) ?? [];
  const bytes = Number(number) * (UNITS[unit.toLowerCase()] ?? 1);
  if (number === '' || bytes < 1)
    throw invalid(`invalid size: '${text}': max-size takes a number and a unit, such as 10m`);
  return Math.floor(bytes);
}
