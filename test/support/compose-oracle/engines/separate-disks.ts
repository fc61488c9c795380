import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { SHOALD } from '#deploy/local/daemon.ts';
import { shellQuoted } from '#proto/base/shell.ts';

/**
 * Makes the nodes of a local cluster differ as servers do: each finds a folder of its own at `hostFolder`, and none sees
 * what the client has in `projectsFolder`. A daemon that starts again does not find the mounts of its containers.
 */
export class SeparateDisks implements Disposable {
  readonly #root = mkdtempSync(join(tmpdir(), 'shoal-disks-'));
  readonly projectsFolder = join(this.#root, 'projects');
  readonly hostFolder = join(this.#root, 'host');
  /** The `shoald` for the nodes. */
  readonly program = join(this.#root, 'shoald');

  constructor() {
    for (const folder of [this.projectsFolder, this.hostFolder]) mkdirSync(folder);
    const script = `#!/bin/sh
set -eu
[ "$1" = --inside ] || exec unshare --mount --propagation slave "$0" --inside "$@"
shift
root=${shellQuoted(this.#root)}
disk=$(mktemp -d "$root/disk-XXXXXX")
for folder in projects host; do
  mkdir "$disk/$folder"
  mount -n --bind "$disk/$folder" "$root/$folder"
done
exec ${shellQuoted(SHOALD)} "$@"
`;
    writeFileSync(this.program, script, { mode: 0o755 });
  }

  [Symbol.dispose](): void {
    rmSync(this.#root, { recursive: true, force: true });
  }
}
