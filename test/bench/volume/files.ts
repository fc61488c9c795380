import { randomBytes } from 'node:crypto';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

/** Two large files hold half of the bytes. The others are in folders of FOLDER_FILES files. */
export interface Layout {
  readonly bytes: number;
  readonly files: number;
}

/** `small` rewrites small files, `large` writes into one large file, and `single` rewrites one small file. */
export type Writer = 'small' | 'large' | 'single';

const FOLDER_FILES = 100;
const WRITE_BYTES = 50_000;
const WRITES_PER_SECOND = 20;

export function writeLayout(top: string, { bytes, files }: Layout): void {
  for (const name of ['large-0', 'large-1'])
    writeFileSync(join(top, name), randomBytes(Math.round(bytes / 4)));
  for (let file = 0; file < files; file++) {
    const folder = join(top, String(Math.floor(file / FOLDER_FILES)));
    if (file % FOLDER_FILES === 0) mkdirSync(folder);
    writeFileSync(join(folder, String(file % FOLDER_FILES)), randomBytes(Math.round(bytes / 2 / files)));
  }
}

/**
 * Returns a shell script that changes 1 MB a second at random places of /data, once the file `filled` is there. It writes
 * the machine's uptime to `started` and, at the stop signal, to `stopped`.
 */
export function writerScript(writer: Writer, { bytes, files }: Layout): string {
  const folders = Math.floor(files / FOLDER_FILES);
  const place = {
    small: `of=$((RANDOM % ${folders}))/$((RANDOM % ${FOLDER_FILES}))`,
    large: `of=large-0 seek=$((RANDOM % ${Math.floor(bytes / 4 / WRITE_BYTES)}))`,
    single: 'of=0/0',
  }[writer];
  return `cd /data
    note() { read uptime _ </proc/uptime; echo $uptime >$1; }
    trap 'note stopped; exit 0' TERM
    note started
    while true; do
      [ -e filled ] && busybox dd if=/dev/urandom ${place} bs=${WRITE_BYTES} count=1 conv=notrunc status=none &
      busybox usleep ${1_000_000 / WRITES_PER_SECOND} &
      wait
    done`;
}
