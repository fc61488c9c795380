import { mkdirSync, rmSync, statSync, truncateSync, writeFileSync } from 'node:fs';

/** What crashes, disks and operators do to a file. */
export const FILE_DAMAGES: Readonly<Record<string, (path: string) => void>> = {
  empty: (path) => truncateSync(path),
  truncated: (path) => truncateSync(path, Math.floor(statSync(path).size / 2)),
  zeroed: (path) => writeFileSync(path, Buffer.alloc(statSync(path).size)),
  garbage: (path) => writeFileSync(path, Buffer.alloc(statSync(path).size + 1, '\xfe{garbage', 'latin1')),
  'other JSON': (path) => writeFileSync(path, '{"other":[1]}'),
  missing: (path) => rmSync(path),
  'a folder': (path) => {
    rmSync(path);
    mkdirSync(path);
  },
};

export const FOLDER_DAMAGES: Readonly<Record<string, (path: string) => void>> = {
  missing: (path) => rmSync(path, { recursive: true }),
  'a file': (path) => {
    rmSync(path, { recursive: true });
    writeFileSync(path, 'text');
  },
};
