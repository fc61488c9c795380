import { fstatSync } from 'node:fs';
import { type DestinationStream, type Logger, pino, stdTimeFunctions } from 'pino';
import type { Log, LogFields } from '#proto/base/log.ts';
import type { LogLevel } from './config/flags.ts';

/** A log whose level can be changed while the daemon runs. */
export interface DaemonLog extends Log {
  setLevel(level: LogLevel): void;
}

const STDERR = 2;

/**
 * Opens the daemon's log on standard error: one JSON object per line, or text if standard error is systemd's journal. Writes
 * are synchronous, so that a crash loses no line.
 */
export function openLog(level: LogLevel): DaemonLog {
  const stderr = pino.destination({ dest: STDERR, sync: true });
  const journal: DestinationStream = { write: (line) => void stderr.write(journalLine(line)) };
  const destination = isJournal(STDERR) ? journal : stderr;
  const opts = { level, base: null, timestamp: stdTimeFunctions.isoTime, errorKey: 'err' };
  const logger = pino(opts, destination);
  return {
    ...logOver(logger, {}),
    setLevel: (next) => {
      logger.level = next;
    },
  };
}

/** Child logs share one pino logger: pino's own children keep the level they were created with. */
function logOver(logger: Logger, of: LogFields): Log {
  return {
    debug: (message: string, fields?: LogFields) => logger.debug({ ...of, ...fields }, message),
    info: (message: string, fields?: LogFields) => logger.info({ ...of, ...fields }, message),
    warn: (message: string, fields?: LogFields) => logger.warn({ ...of, ...fields }, message),
    error: (message: string, fields?: LogFields) => logger.error({ ...of, ...fields }, message),
    child: (module: string) => logOver(logger, { module }),
  };
}

/** Whether a file descriptor is the connection to the journal that systemd has opened for this service (systemd.exec(5)). */
function isJournal(fd: number, stream = process.env['JOURNAL_STREAM']): boolean {
  if (stream === undefined) return false;
  const { dev, ino } = fstatSync(fd);
  return stream === `${dev}:${ino}`;
}

/** Priorities of syslog(3) by the levels of pino. */
const PRIORITIES: Readonly<Record<number, number>> = { 10: 7, 20: 7, 30: 6, 40: 4, 50: 3, 60: 2 };
const INFO = 6;

/**
 * Returns a line of the daemon's log as systemd's journal shows it best: `<PRIORITY>message field=value`, without the
 * time, which the journal has itself (sd-daemon(3)). `line` is a JSON object with a line end.
 */
export function journalLine(line: string): string {
  const { level, time: _time, msg, ...fields } = JSON.parse(line) as Record<string, unknown>;
  const shown = Object.entries(fields).map(([name, value]) => ` ${name}=${formatFieldValue(value)}`);
  // Escape newlines: the journal would start a new entry at each.
  const text = `${String(msg ?? '')}${shown.join('')}`.replaceAll('\n', '\\n');
  return `<${PRIORITIES[Number(level)] ?? INFO}>${text}\n`;
}

/** Errors of these types are faults of the program, which only their stack explains. */
const PROGRAM_FAULTS = ['TypeError', 'RangeError', 'ReferenceError'];

function formatFieldValue(value: unknown): string {
  if (typeof value === 'number')
    return String(Math.abs(value) < 100 ? Number(value.toPrecision(3)) : Math.round(value));
  const { type = '', message, stack } = (value ?? {}) as Partial<Record<string, string>>;
  if (stack !== undefined) return JSON.stringify(PROGRAM_FAULTS.includes(type) ? stack : message);
  return typeof value === 'string' && /^[^\s"=]+$/.test(value) ? value : JSON.stringify(value);
}
