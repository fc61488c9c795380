import { ioctl, type SyscallError } from '../../../core/linux/sys.ts';

/** linux/fs.h; see ioctl_ficlonerange(2). */
const FICLONERANGE = 0x4020940d;
/** The file system has no reflinks, or the kernel is older than 5.18 and makes none between two mounts. */
const UNSUPPORTED = ['ENOTSUP', 'EOPNOTSUPP', 'ENOTTY', 'ENOSYS', 'EXDEV'];
/** Only this file is refused: its size has just changed, it is a swap file, or it has the attribute `C` of btrfs. */
const REFUSED = ['EINVAL', 'ETXTBSY', 'EPERM'];
/** A reflink first writes the file's dirty pages to the disk. A smaller file is compared sooner. */
const FILE_BYTES_MIN = 1024 ** 2;

let isSupported = true;

export function wantsReflink(fileBytes: number): boolean {
  return isSupported && fileBytes >= FILE_BYTES_MIN;
}

/** Lets the target share a range of the source's blocks. Returns false if the file system does not do that. */
export function maybeReflink(source: number, target: number, at: number, length: number): boolean {
  const range = BigUint64Array.from([source, at, length, at], BigInt);
  try {
    ioctl(target, FICLONERANGE, new Uint8Array(range.buffer));
    return true;
  } catch (error) {
    const { code } = error as SyscallError;
    if (UNSUPPORTED.includes(code)) isSupported = false;
    else if (!REFUSED.includes(code)) throw error;
    return false;
  }
}
