import { hash } from 'node:crypto';
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { runCommand } from '#deploy/local/lan.ts';
import { bootstrap } from '../debian/root-folder.ts';

const PACKAGES =
  'wine,wine64,qemu-user,libc6-arm64-cross,libstdc++6-arm64-cross,libatomic1-arm64-cross,dash,coreutils,base-files';
/** The oldest release that the client accepts. */
const NODE_VERSION = '26.0.0';
const BUILTIN_MARK = { text: 'Wine builtin DLL'.padEnd(32, '\0'), offset: 64 };

/** Returns a root folder with Wine and QEMU. */
export function emulatorRoot(): Promise<string> {
  return bootstrap(`trixie-emulators-${hash('sha256', PACKAGES).slice(0, 8)}`, 'trixie', [
    '--variant=extract',
    `--include=${PACKAGES}`,
  ]);
}

/** Returns where that root has Node for another system. */
export function nodeFolderOf(system: 'win-x64' | 'linux-arm64'): string {
  return `/opt/node-${system}-${NODE_VERSION}`;
}

export async function fetchEmulators(): Promise<void> {
  const root = await emulatorRoot();
  // The installation script of Wine's package would do this.
  const library = readFileSync(join(root, 'usr/x86_64-w64-mingw32/lib/zlib1.dll'));
  library.write(BUILTIN_MARK.text, BUILTIN_MARK.offset);
  writeFileSync(join(root, 'usr/lib/x86_64-linux-gnu/wine/x86_64-windows/zlib1.dll'), library);
  writeFileSync(join(root, 'etc/passwd'), 'root:x:0:0::/root:/bin/sh\n');
  const folder = join(root, 'opt');
  mkdirSync(folder, { recursive: true });
  for (const system of ['win-x64', 'linux-arm64'] as const) {
    const target = join(root, nodeFolderOf(system));
    if (existsSync(target)) continue;
    await runCommand(['npm', 'pack', '--pack-destination', folder, `node-${system}@${NODE_VERSION}`]);
    await runCommand(['tar', '-xf', `${target}.tgz`, '-C', folder]);
    renameSync(join(folder, 'package'), target);
  }
}
