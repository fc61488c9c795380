import { spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

const OUTPUT_BYTES_MAX = 16 * 1024 * 1024;

/** A CPU architecture for which packages can be built, with its names in Debian and in npm. */
export interface Architecture {
  readonly debian: 'amd64' | 'arm64';
  readonly npm: 'x64' | 'arm64';
}

const ARCHITECTURES: readonly Architecture[] = [
  { debian: 'amd64', npm: 'x64' },
  { debian: 'arm64', npm: 'arm64' },
];

/** Returns the architecture with this name; by default that of this machine. */
export function architectureOf(name: string = process.arch): Architecture {
  const found = ARCHITECTURES.find(({ debian, npm }) => debian === name || npm === name);
  if (found !== undefined) return found;
  throw new Error(`no package can be made for the processor ${name}: expected amd64 or arm64`);
}

/**
 * Downloads an npm package to `target`, which must not exist, in the version of package-lock.json and with its checksum.
 * npm itself installs no packages for other processors. `path` is `node_modules/NAME`.
 */
export function fetchPackage(repo: string, path: string, target: string): void {
  const lock = JSON.parse(readFileSync(join(repo, 'package-lock.json'), 'utf8')) as Lock;
  const { version, integrity } = lock.packages[path] ?? {};
  if (version === undefined || integrity === undefined) throw new Error(`package-lock.json has no ${path}`);
  const folder = mkdtempSync(join(tmpdir(), 'shoal-npm-'));
  try {
    const name = path.replace(/^.*node_modules\//, '');
    const file = run('npm', 'pack', `${name}@${version}`, '--silent', '--pack-destination', folder).trim();
    const archive = join(folder, file);
    const found = `sha512-${createHash('sha512').update(readFileSync(archive)).digest('base64')}`;
    if (found !== integrity)
      throw new Error(`${name}@${version} has the checksum ${found}: package-lock.json expects ${integrity}`);
    mkdirSync(target, { recursive: true });
    run('tar', '-xzf', archive, '-C', target, '--strip-components=1', '--no-same-owner');
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

interface Lock {
  readonly packages: Readonly<Record<string, { readonly version?: string; readonly integrity?: string }>>;
}

/** Runs a program and returns its output. Throws with its error output if it fails. */
export function run(program: string, ...args: readonly string[]): string {
  const { status, stdout, stderr, error } = spawnSync(program, args, {
    encoding: 'utf8',
    maxBuffer: OUTPUT_BYTES_MAX,
  });
  if (status === 0) return stdout;
  throw new Error(`${program} ${args.join(' ')}: ${error?.message ?? stderr}`);
}
