/**
 * System calls and AES-GCM functions of the tunnel process, called for every packet. Their arguments are addresses,
 * which is several times faster than passing buffers. All prototypes of this process are in this file and in sys.ts.
 */
import koffi from 'koffi';
import { lastErrno, libcFunction } from '../../core/linux/c-library.ts';
import { SyscallError } from '../../core/linux/sys.ts';

/** Node's own OpenSSL. Loading a second copy of the library would crash the process. */
const program = koffi.load(null);

export const native = {
  read: libcFunction('int64_t read(int, uintptr_t, size_t)'),
  write: libcFunction('int64_t write(int, uintptr_t, size_t)'),
  poll: libcFunction('int poll(uintptr_t, unsigned long, int)'),
  sendmsg: libcFunction('int64_t sendmsg(int, uintptr_t, int)'),
  recvmsg: libcFunction('int64_t recvmsg(int, uintptr_t, int)'),
  mmap: libcFunction<bigint>('void* mmap(void*, size_t, int, int, int, int64_t)'),
  aes256Gcm: program.func('void* EVP_aes_256_gcm()'),
  newContext: program.func('void* EVP_CIPHER_CTX_new()'),
  freeContext: program.func('void EVP_CIPHER_CTX_free(void*)'),
  control: program.func('int EVP_CIPHER_CTX_ctrl(void*, int, int, uintptr_t)'),
  sealInit: program.func('int EVP_EncryptInit_ex(void*, void*, void*, void*, uintptr_t)'),
  sealUpdate: program.func('int EVP_EncryptUpdate(void*, uintptr_t, uintptr_t, uintptr_t, int)'),
  sealFinal: program.func('int EVP_EncryptFinal_ex(void*, uintptr_t, uintptr_t)'),
  openInit: program.func('int EVP_DecryptInit_ex(void*, void*, void*, void*, uintptr_t)'),
  openUpdate: program.func('int EVP_DecryptUpdate(void*, uintptr_t, uintptr_t, uintptr_t, int)'),
  openFinal: program.func('int EVP_DecryptFinal_ex(void*, uintptr_t, uintptr_t)'),
};

/** Memory at an address that never changes. */
export interface FixedMemory {
  readonly bytes: Buffer;
  readonly address: number;
}

/** Protects these buffers from garbage collection, because C code keeps their addresses. */
const kept: Buffer[] = [];

/** Allocates memory that is never freed. */
export function fixedMemory(length: number): FixedMemory {
  const bytes = Buffer.from(new ArrayBuffer(length));
  kept.push(bytes);
  return { bytes, address: Number(koffi.address(bytes)) };
}

const PROT_READ_WRITE = 3;
const MAP_SHARED = 1;
const MAP_FAILED = 2n ** 64n - 1n;

/** Maps a file into memory until the process ends. */
export function mapFile(descriptor: number, length: number): ArrayBuffer {
  const pointer = native.mmap(null, length, PROT_READ_WRITE, MAP_SHARED, descriptor, 0);
  if (BigInt(koffi.address(pointer)) === MAP_FAILED)
    throw new SyscallError('mmap', lastErrno(), `descriptor ${descriptor}`);
  return koffi.view(pointer, length);
}
