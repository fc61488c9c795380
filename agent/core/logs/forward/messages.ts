import { shortId } from '#proto/image/digest.ts';
import { logOptions } from '#proto/logs/options.ts';
import { type LogAddress, type SyslogSettings, syslogSettings } from '#proto/logs/syslog-options.ts';
import type { LogRecord } from '../../engine.ts';
import { type LoggedContainer, logAttributes, logTag } from '../attributes.ts';

/* The messages of the log drivers that forward lines, with the fields and formats of Docker's. */

/** One line of output without its newline, or a part of a longer line. */
export interface Line extends LogRecord {
  readonly isPartial: boolean;
}

/** Where a container's lines go, and in which form. */
export interface LogTarget {
  readonly address: LogAddress;
  /** Returns undefined for a line that the driver does not send. */
  readonly encode: (line: Line) => Buffer | undefined;
}

/** The daemon as the sender of messages. */
export interface Sender {
  readonly hostname: string;
  readonly pid: number;
  readonly journalSocket: string;
}

/** Severities of syslog, which the journal uses too. */
const SEVERITY = { stderr: 3, stdout: 6 } as const;
const MONTHS = 'Jan Feb Mar Apr May Jun Jul Aug Sep Oct Nov Dec'.split(' ');
const NEWLINE = Buffer.from('\n');
/** The journal drops fields with longer names. */
const FIELD_NAME_MAX = 64;

/** Returns undefined if the container's driver forwards nothing. Throws INVALID_ARGUMENT if its tag cannot be expanded. */
export function logTargetOf(container: LoggedContainer, sender: Sender): LogTarget | undefined {
  const { driver } = logOptions(container.hostConfig);
  if (driver === 'journald') return journalTarget(container, sender);
  return driver === 'syslog' ? syslogTarget(container, sender) : undefined;
}

function journalTarget(container: LoggedContainer, { hostname, journalSocket }: Sender): LogTarget {
  const { id, name, config } = container;
  const tag = logTag(container, hostname);
  const chosen = [...logAttributes(container)].map(([key, value]) => [journalName(key), value] as const);
  const fields = new Map([
    ...Object.entries({ CONTAINER_ID: shortId(id), CONTAINER_ID_FULL: id, CONTAINER_NAME: name }),
    ...Object.entries({ CONTAINER_TAG: tag, IMAGE_NAME: config.Image ?? '', SYSLOG_IDENTIFIER: tag }),
    ...chosen.filter(([key]) => key !== '' && key !== 'MESSAGE' && key !== 'PRIORITY'),
  ]);
  const fixed = Buffer.concat([...fields].flatMap(([key, value]) => journalField(key, Buffer.from(value))));
  const encode = ({ stream, at, data, isPartial }: Line): Buffer => {
    const partial = isPartial ? 'CONTAINER_PARTIAL_MESSAGE=true\n' : '';
    const own = Buffer.from(`PRIORITY=${SEVERITY[stream]}\nSYSLOG_TIMESTAMP=${at}\n${partial}`);
    return Buffer.concat([fixed, own, ...journalField('MESSAGE', data)]);
  };
  return { address: { scheme: 'unixgram', path: journalSocket }, encode };
}

/** Names have capitals, digits and `_`, and begin with a letter. */
function journalName(name: string): string {
  const plain = name.replace(/[^a-z0-9]/gi, '_').toUpperCase();
  return plain.replace(/^[^A-Z]+/, '').slice(0, FIELD_NAME_MAX);
}

/** The value follows its length, so that no text in it can begin another field (systemd.io/JOURNAL_NATIVE_PROTOCOL). */
function journalField(name: string, value: Uint8Array): Uint8Array[] {
  const head = Buffer.alloc(name.length + 1 + 8);
  head.writeUInt32LE(value.length, head.write(`${name}\n`));
  return [head, value, NEWLINE];
}

function syslogTarget(container: LoggedContainer, sender: Sender): LogTarget {
  const settings = syslogSettings(container.hostConfig.LogConfig?.Config ?? {});
  // A newline would end the message.
  const tag = logTag(container, sender.hostname).replace(/\p{Cc}/gu, ' ');
  const isCounted = settings.address.scheme === 'tcp+tls' && settings.format.startsWith('rfc5424');
  const encode = ({ stream, at, data }: Line): Buffer | undefined => {
    if (data.length === 0) return undefined;
    const head = `<${settings.facility * 8 + SEVERITY[stream]}>${syslogHead(settings, at, tag, sender)} `;
    // RFC 5425 puts the length before each message.
    const length = isCounted ? `${Buffer.byteLength(head) + data.length + 1} ` : '';
    return Buffer.concat([Buffer.from(length + head), data, NEWLINE]);
  };
  return { address: settings.address, encode };
}

function syslogHead({ format }: SyslogSettings, at: string, tag: string, { hostname, pid }: Sender): string {
  if (format === '') return `${localStamp(at)} ${tag}[${pid}]:`;
  if (format === 'rfc3164') return `${localStamp(at)} ${hostname} ${tag}[${pid}]:`;
  const time = at.replace(/(\.\d{6})\d*/, format === 'rfc5424micro' ? '$1' : '');
  return `1 ${time} ${hostname} ${tag} ${pid} ${tag} -`;
}

/** The time of RFC 3164, which is local and has no year: `Jan  2 15:04:05`. */
function localStamp(at: string): string {
  const date = new Date(at);
  return `${MONTHS[date.getMonth()]} ${String(date.getDate()).padStart(2)} ${date.toTimeString().slice(0, 8)}`;
}
