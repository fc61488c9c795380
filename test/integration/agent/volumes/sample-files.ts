import { randomBytes } from 'node:crypto';
import fs from 'node:fs';
import { join } from 'node:path';
import koffi from 'koffi';
import { mkfifo, mknod, setXattr } from '#agent/core/linux/sys.ts';

export const MB = 1_000_000;
/** user::rw- user:1234:r-- group::r-- mask::r-- other::---, as the kernel stores it. */
const ACL = Buffer.from(
  '0200000001000600ffffffff02000400d204000004000400ffffffff10000400ffffffff20000000ffffffff',
  'hex',
);
/** cap_net_bind_service=ep. */
export const CAPABILITY = Buffer.from('0100000200040000000000000000000000000000', 'hex');

const libc = koffi.load('libc.so.6');
const mmap = libc.func('void* mmap(void*, size_t, int, int, int, long)');
const munmap = libc.func('int munmap(void*, size_t)');
const [READ_WRITE, MAP_SHARED, PAGE_BYTES] = [3, 1, 4096];

/** Creates a file of one page and maps it into memory. */
export function mapped(path: string): Disposable & { write(byte: number): void } {
  fs.writeFileSync(path, Buffer.alloc(PAGE_BYTES));
  const fd = fs.openSync(path, 'r+');
  const address: unknown = mmap(null, PAGE_BYTES, READ_WRITE, MAP_SHARED, fd, 0);
  fs.closeSync(fd);
  return {
    write: (byte) => koffi.encode(address, 'uint8_t', byte),
    [Symbol.dispose]: () => void munmap(address, PAGE_BYTES),
  };
}

/** Writes files with their folders, all with the same time. */
export function writeFiles(top: string, files: Readonly<Record<string, string | Buffer>>): void {
  for (const [name, content] of Object.entries(files)) {
    fs.mkdirSync(join(top, name, '..'), { recursive: true });
    fs.writeFileSync(join(top, name), content);
    fs.utimesSync(join(top, name), 1000, 1000);
  }
}

export function writeEveryKind(top: string): void {
  const at = (name: string): string => join(top, name);
  const names = ['#a', ';b', '-c', ' d ', 'e\nf', 'g\\h', '*', '[i]', 'ü', '.rsync-filter', 'x'.repeat(255)];
  writeFiles(
    top,
    Object.fromEntries([...names, 'a/b/c', 'a.txt', 'acl', 'server', 'holes'].map((n) => [n, n])),
  );
  fs.writeFileSync(Buffer.from(`${top}/\xff\xfe`, 'latin1'), 'no UTF-8');
  fs.linkSync(at('a/b/c'), at('link'));
  fs.symlinkSync('/etc/passwd', at('absolute'));
  fs.lchownSync(at('absolute'), 5, 6);
  mkfifo(at('fifo'), 0o640);
  mknod(at('socket'), fs.constants.S_IFSOCK | 0o755, 0, 0);
  mknod(at('device'), fs.constants.S_IFCHR | 0o600, 1, 3);
  fs.truncateSync(at('holes'), 20 * MB);
  fs.chownSync(at('server'), 100_999, 4_294_967_294);
  fs.chmodSync(at('server'), 0o6755);
  setXattr(at('server'), 'security.capability', CAPABILITY);
  setXattr(at('acl'), 'system.posix_acl_access', ACL);
  setXattr(at('a'), 'system.posix_acl_default', ACL);
  setXattr(at('a'), 'trusted.overlay.opaque', Buffer.from('y'));
  setXattr(top, 'user.long', randomBytes(200));
  fs.chownSync(top, 999, 998);
  fs.chmodSync(top, 0o1750);
}
