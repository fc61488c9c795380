import { existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { Handle } from '../../files/handle.ts';
import { MS, mount, unmountDetach } from '../../sys.ts';
import { pivotRootHere } from './calls.ts';
import type { ConfinedSpec } from './spec.ts';

/** Since Linux 5.10. readlink(2) still works. */
const MS_NOSYMFOLLOW = 256;
/** Any folder that every machine has will do: the new root hides it in this mount namespace only. */
const NEW_ROOT = '/dev';

const PROGRAM_PATHS = [
  ...['/bin', '/lib', '/lib64', '/usr/bin', '/usr/lib', '/usr/lib64', '/usr/local/lib'],
  ...['/etc/ld.so.cache', '/nix/store'],
];
const NETWORK_PATHS = [
  ...['/etc/resolv.conf', '/etc/hosts', '/etc/nsswitch.conf'],
  ...['/etc/ssl/certs', '/etc/ssl/cert.pem', '/etc/ssl/ca-bundle.pem'],
  ...['/etc/pki/tls/certs', '/etc/pki/ca-trust', '/etc/ca-certificates'],
  ...['/usr/share/ca-certificates', '/usr/local/share/ca-certificates'],
];
const DEVICES = ['/dev/null', '/dev/urandom'];

interface Bind {
  readonly source: string;
  readonly target: string;
  readonly flags: number;
}

/**
 * Replaces the root folder of this thread, which has a mount namespace of its own, by one that has only what `spec` names.
 * `spec.program` must be free of symbolic links.
 */
export function enterRoot(spec: ConfinedSpec): void {
  mount('', '/', '', MS.REC | MS.PRIVATE);
  using stack = new DisposableStack();
  const binds = bindsOf(spec).map((bind) => ({ ...bind, handle: stack.use(Handle.open(bind.source)) }));
  mount('tmpfs', NEW_ROOT, 'tmpfs', MS.NOSUID | MS.NODEV | MS.NOEXEC, 'mode=0700');
  mkdirSync(join(NEW_ROOT, 'tmp'));
  for (const { handle, target, flags } of binds) bindAt(join(NEW_ROOT, target), handle, flags);
  for (const [path, text] of Object.entries(spec.files ?? {})) {
    mkdirSync(dirname(join(NEW_ROOT, path)), { recursive: true });
    writeFileSync(join(NEW_ROOT, path), text, { mode: 0o600 });
  }
  process.chdir(NEW_ROOT);
  pivotRootHere();
  unmountDetach('.');
  process.chdir('/');
}

function bindsOf({ program, mounts, hasNetwork = false }: ConfinedSpec): Bind[] {
  const same = (paths: readonly string[], flags: number): Bind[] =>
    [...new Set(paths)]
      .filter((path) => existsSync(path))
      .map((path) => ({ source: path, target: path, flags }));
  // A program that is not from the distribution, such as one of Shoal's archive, has its libraries in ../lib.
  const own = [program, join(dirname(program), '../lib')];
  const data = MS.NOSUID | MS.NODEV | MS.NOEXEC | MS_NOSYMFOLLOW;
  return [
    ...same(
      [...PROGRAM_PATHS, ...own, ...(hasNetwork ? NETWORK_PATHS : [])],
      MS.RDONLY | MS.NOSUID | MS.NODEV,
    ),
    ...same(DEVICES, MS.RDONLY),
    ...mounts.map(({ source, target, isWritable }) => ({
      source,
      target,
      flags: data | (isWritable ? 0 : MS.RDONLY),
    })),
  ];
}

function bindAt(path: string, source: Handle, flags: number): void {
  const isFolder = source.stat().isDirectory();
  mkdirSync(isFolder ? path : dirname(path), { recursive: true });
  if (!existsSync(path)) writeFileSync(path, '');
  mount(source.path, path, '', MS.BIND);
  mount('', path, '', MS.BIND | MS.REMOUNT | flags);
}
