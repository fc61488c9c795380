import type { EntryType, TarEntry } from './tar-entry.ts';

/*
 * Writes tar archives in the pax format. The same entries always give the same bytes, so an extended header is written
 * only for values that ustar cannot hold: long names, large numbers and extended attributes.
 */

const BLOCK = 512;
const FLAGS: Readonly<Record<EntryType, string>> = {
  file: '0',
  link: '1',
  symlink: '2',
  char: '3',
  block: '4',
  directory: '5',
  fifo: '6',
};
const OCTAL_7_MAX = 0o7777777;
const OCTAL_11_MAX = 0o77777777777;

/** The two zero blocks at the end of an archive. */
export const TAR_END = Buffer.alloc(2 * BLOCK);

/** Returns the zero bytes that pad `size` bytes of content to a whole block. */
export function paddingOf(size: number): Buffer {
  return TAR_END.subarray(0, (BLOCK - (size % BLOCK)) % BLOCK);
}

/** Returns the header of an entry with any extended headers. The modification time is rounded down to seconds. */
export function headerOf(entry: TarEntry): Buffer {
  const name = entry.type === 'directory' ? `${entry.name}/` : entry.name;
  const records = extendedOf(entry, name);
  const header = ustar({ ...entry, name });
  if (records.length === 0) return header;
  const body = Buffer.concat(records);
  const lead = ustar({ ...EMPTY_FILE_ENTRY, name: 'PaxHeaders/entry', size: body.length }, 'x');
  return Buffer.concat([lead, body, paddingOf(body.length), header]);
}

/** Like `headerOf`, for dpkg, which refuses pax headers: a long name gets GNU's own entry. All other values must fit ustar. */
export function gnuHeaderOf(entry: TarEntry): Buffer {
  const name = entry.type === 'directory' ? `${entry.name}/` : entry.name;
  const header = ustar({ ...entry, name });
  if (name.length <= 100) return header;
  const body = Buffer.from(`${name}\0`, 'latin1');
  const lead = ustar({ ...EMPTY_FILE_ENTRY, name: '././@LongLink', size: body.length }, 'L');
  return Buffer.concat([lead, body, paddingOf(body.length), header]);
}

/** Default values for generated entries: an empty regular file that belongs to root. */
export const EMPTY_FILE_ENTRY: TarEntry = {
  name: '',
  type: 'file',
  mode: 0o644,
  uid: 0,
  gid: 0,
  size: 0,
  mtime: 0,
  linkName: '',
  major: 0,
  minor: 0,
  xattrs: new Map(),
};

function extendedOf(entry: TarEntry, name: string): Buffer[] {
  const records: Buffer[] = [];
  if (name.length > 100 || !isAscii(name)) records.push(record('path', name));
  if (entry.linkName.length > 100 || !isAscii(entry.linkName))
    records.push(record('linkpath', entry.linkName));
  if (entry.size > OCTAL_11_MAX) records.push(record('size', String(entry.size)));
  if (entry.uid > OCTAL_7_MAX) records.push(record('uid', String(entry.uid)));
  if (entry.gid > OCTAL_7_MAX) records.push(record('gid', String(entry.gid)));
  for (const [key, value] of [...entry.xattrs].sort(([a], [b]) => (a < b ? -1 : 1))) {
    records.push(record(`SCHILY.xattr.${key}`, value.toString('latin1')));
  }
  return records;
}

/** Returns a pax record, `length key=value\n`. The length includes its own digits. */
function record(key: string, value: string): Buffer {
  const rest = key.length + value.length + 3;
  let length = rest + String(rest).length;
  if (String(length).length !== String(rest).length) length = rest + String(length).length;
  return Buffer.from(`${length} ${key}=${value}\n`, 'latin1');
}

function ustar(entry: TarEntry, flag = FLAGS[entry.type]): Buffer {
  // Only `allocUnsafe` uses Node's pool, which is several times faster.
  const block = Buffer.allocUnsafe(BLOCK).fill(0);
  block.write(entry.name.slice(0, 100), 0, 'latin1');
  octal(block, 100, 8, entry.mode);
  octal(block, 108, 8, entry.uid);
  octal(block, 116, 8, entry.gid);
  octal(block, 124, 12, entry.size);
  octal(block, 136, 12, Math.max(0, Math.floor(entry.mtime)));
  block.fill(0x20, 148, 156);
  block.write(flag, 156, 'latin1');
  block.write(entry.linkName.slice(0, 100), 157, 'latin1');
  block.write('ustar\x0000', 257, 'latin1');
  octal(block, 329, 8, entry.major);
  octal(block, 337, 8, entry.minor);
  let sum = 0;
  for (let at = 0; at < BLOCK; at++) sum += block[at] as number;
  octal(block, 148, 7, sum);
  block[154] = 0;
  return block;
}

const ZERO_DIGIT = 0x30;

/**
 * Writes an octal number, or 0 if it does not fit; the extended header then has the value. Works digit by digit, because
 * string conversions would take most of the time in a layer with many files.
 */
function octal(block: Buffer, at: number, length: number, value: number): void {
  let left = value < 8 ** (length - 1) ? value : 0;
  for (let digit = at + length - 2; digit >= at; digit--) {
    block[digit] = ZERO_DIGIT + (left % 8);
    left = Math.floor(left / 8);
  }
}

function isAscii(name: string): boolean {
  // biome-ignore lint/suspicious/noControlCharactersInRegex: the range is meant
  return /^[\x00-\x7f]*$/.test(name);
}
