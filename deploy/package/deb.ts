import {
  cpSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join, relative } from 'node:path';
import { type Architecture, architectureOf, run } from './architecture.ts';
import { writeDebianDocs } from './debian-docs.ts';
import { writeSharedFiles } from './manual/shared-files.ts';
import { writeProgram } from './program.ts';

const PROGRAM = 'usr/lib/shoal';
const TEMPLATES = join(import.meta.dirname, 'debian');

export interface DebOpts {
  readonly architecture?: Architecture;
  /** `none` is much faster: compression takes most of the build time. */
  readonly compression?: 'xz' | 'zstd' | 'none';
}

/**
 * Makes `shoal_VERSION_ARCH.deb` in `folder`, by default for the processor of this machine, from the repository's program
 * and its installed packages. Returns its path.
 */
export function buildDeb(repo: string, folder: string, opts: DebOpts = {}): string {
  const { architecture = architectureOf(), compression = 'xz' } = opts;
  const root = mkdtempSync(join(tmpdir(), 'shoal-deb-'));
  try {
    writeProgram(repo, join(root, PROGRAM), architecture);
    writeSharedFiles(join(root, 'usr/share'));
    for (const name of ['shoal', 'shoald']) link(root, `usr/bin/${name}`, `${PROGRAM}/deploy/bin/${name}`);
    for (const unit of ['shoal.service', 'shoal-shutdown.service', 'shoal.socket'])
      copy(root, unit, 'usr/lib/systemd/system');
    copy(root, '90-shoal.conf', 'usr/lib/sysctl.d');
    copy(root, 'daemon.json', 'etc/shoal');
    const { version } = JSON.parse(readFileSync(join(repo, 'package.json'), 'utf8')) as { version: string };
    writeDebianDocs(repo, root, version);
    writeControl(root, { version, architecture: architecture.debian });
    mkdirSync(folder, { recursive: true });
    const deb = join(folder, `shoal_${version}_${architecture.debian}.deb`);
    run('dpkg-deb', '--root-owner-group', `-Z${compression}`, '-z3', '--build', root, deb);
    return deb;
  } finally {
    rmSync(root, { recursive: true, force: true });
  }
}

function link(root: string, path: string, target: string): void {
  mkdirSync(dirname(join(root, path)), { recursive: true });
  symlinkSync(relative(dirname(path), target), join(root, path));
}

function copy(root: string, name: string, folder: string): void {
  mkdirSync(join(root, folder), { recursive: true });
  cpSync(join(TEMPLATES, name), join(root, folder, name));
}

/** Writes the control file and the scripts that dpkg runs. */
function writeControl(
  root: string,
  values: { readonly version: string; readonly architecture: string },
): void {
  const size = Number(run('du', '-sk', '--apparent-size', root).split('\t')[0]);
  const folder = join(root, 'DEBIAN');
  mkdirSync(folder);
  const control = readFileSync(join(TEMPLATES, 'control'), 'utf8')
    .replace('VERSION', values.version)
    .replace('ARCHITECTURE', values.architecture)
    .replace('SIZE', String(size));
  writeFileSync(join(folder, 'control'), control);
  writeFileSync(join(folder, 'conffiles'), '/etc/shoal/daemon.json\n');
  for (const name of readdirSync(TEMPLATES).filter((each) => /^(pre|post)(inst|rm)$/.test(each)))
    writeFileSync(join(folder, name), readFileSync(join(TEMPLATES, name)), { mode: 0o755 });
}
