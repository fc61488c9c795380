import { closeSync, constants as files, openSync, readFileSync } from 'node:fs';
import { constants } from 'node:os';
import { inNetworkNamespace, ioctl, ioctlNumber, SyscallError } from '../../core/linux/sys.ts';
import { FRAME } from './packet-format.ts';

/* TAP devices: network devices whose packets a program reads and writes. Numbers: linux/if_tun.h, linux/sockios.h. */

const TUNSETIFF = 0x400454ca;
const TUNSETPERSIST = 0x400454cb;
const TUNSETOFFLOAD = 0x400454d0;
const TUNSETVNETHDRSZ = 0x400454d8;
const SIOCSIFHWADDR = 0x8924;
const IFF_TAP = 0x0002;
const IFF_NO_PI = 0x1000;
const IFF_VNET_HDR = 0x4000;
/** Offload flags: the kernel leaves checksums and TCP segmentation (also with ECN) to the program that reads the device. */
const TUN_F = { CSUM: 1, TSO4: 2, TSO6: 4, TSO_ECN: 8 } as const;
const ARPHRD_ETHER = 1;
/** `struct ifreq`: a name of 16 bytes, then the value. */
const IFREQ_BYTES = 40;
const NAME_BYTES = 16;

/**
 * Creates a TAP device in a network namespace. It exists until it is deleted; while no program reads it, packets to it
 * are dropped.
 */
export function createTap(netns: string, name: string, mac: Uint8Array): void {
  const tap = attach(netns, name);
  try {
    const request = Buffer.alloc(IFREQ_BYTES);
    request.write(name, 'latin1');
    request.writeUInt16LE(ARPHRD_ETHER, NAME_BYTES);
    request.set(mac, NAME_BYTES + 2);
    ioctl(tap, SIOCSIFHWADDR, request);
    ioctlNumber(tap, TUNSETPERSIST, 1);
  } finally {
    closeSync(tap);
  }
}

/**
 * Opens an existing TAP device for reading and writing frames (packet-format.ts). Fails with EBUSY if it is already open,
 * and with ENODEV if it does not exist; that is checked first, because the kernel would create a missing device.
 */
export function openTap(netns: string, name: string): number {
  const devices = inNetworkNamespace(netns, () => readFileSync('/proc/thread-self/net/dev', 'latin1'));
  if (!devices.includes(` ${name}:`)) throw new SyscallError('open', constants.errno.ENODEV, name);
  const tap = attach(netns, name);
  try {
    const headerBytes = Buffer.alloc(4);
    headerBytes.writeInt32LE(FRAME.ethernet);
    ioctl(tap, TUNSETVNETHDRSZ, headerBytes);
    ioctlNumber(tap, TUNSETOFFLOAD, TUN_F.CSUM | TUN_F.TSO4 | TUN_F.TSO6 | TUN_F.TSO_ECN);
    return tap;
  } catch (error) {
    // An open descriptor would let all later attempts fail with EBUSY.
    closeSync(tap);
    throw error;
  }
}

/** Whether this machine has TAP devices. Opening the file also loads the kernel module. */
export function hasTap(): boolean {
  try {
    closeSync(openSync('/dev/net/tun', 'r+'));
    return true;
  } catch {
    return false;
  }
}

function attach(netns: string, name: string): number {
  const request = Buffer.alloc(IFREQ_BYTES);
  request.write(name, 'latin1');
  request.writeUInt16LE(IFF_TAP | IFF_NO_PI | IFF_VNET_HDR, NAME_BYTES);
  // The device belongs to the namespace in which the file was opened.
  return inNetworkNamespace(netns, () => {
    const tap = openSync('/dev/net/tun', files.O_RDWR | files.O_NONBLOCK);
    try {
      ioctl(tap, TUNSETIFF, request);
      return tap;
    } catch (error) {
      closeSync(tap);
      throw error;
    }
  });
}
