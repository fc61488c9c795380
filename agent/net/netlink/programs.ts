import { closeSync } from 'node:fs';
import { ipBytes } from '#proto/base/ip.ts';
import {
  AF_NETLINK,
  attribute,
  cString,
  errnoIn,
  NLM_F,
  netlinkMessage,
  SOCK_RAW_CLOEXEC,
  uint32,
} from '../../core/linux/net/netlink.ts';
import type { NetlinkRequest } from '../../core/linux/net/rtnetlink.ts';
import { translationProgram } from '../../core/linux/net/translation.ts';
import { inNewNetworkNamespace, loadPacketProgram, rawSocket } from '../../core/linux/sys.ts';
import type { PacketHook, PacketProgram } from '../plan/network-command.ts';
import { TRANSLATED_PREFIX } from '../plan/translator.ts';

/*
 * Messages that attach BPF programs to a device: a clsact qdisc and a tc filter. Both replace an existing one, and the
 * kernel removes both with the device. Numbers: linux/rtnetlink.h, linux/pkt_sched.h, linux/pkt_cls.h.
 */

const RTM = { NEWQDISC: 36, NEWTFILTER: 44 } as const;
const TCA = { KIND: 1, OPTIONS: 2 } as const;
const TCA_BPF = { FD: 6, NAME: 7, FLAGS: 8 } as const;
/** The program's return value is the verdict for the packet. */
const DIRECT_ACTION = 1;
const CLSACT = { HANDLE: 0xffff0000, PARENT: 0xfffffff1, EGRESS: 0xfffffff3 } as const;
/** The filter's `info`: priority 1 in the upper 16 bits, ETH_P_ALL (every protocol) in network byte order in the lower. */
const FIRST_FOR_ALL = 0x00010300;
const REPLACE = NLM_F.CREATE | NLM_F.REPLACE;

export function hookRequest({ device }: PacketHook): NetlinkRequest {
  return ({ indexOf }) =>
    netlinkMessage(RTM.NEWQDISC, REPLACE, trafficBody(indexOf(device), CLSACT.HANDLE, CLSACT.PARENT, 0), [
      attribute(TCA.KIND, cString('clsact')),
    ]);
}

export function programRequest({ device, translatesTo }: PacketProgram): NetlinkRequest {
  return ({ indexOf }) => {
    const options = [
      attribute(TCA_BPF.FD, uint32(programFor(translatesTo))),
      attribute(TCA_BPF.NAME, cString(`shoal-to-${translatesTo}`)),
      attribute(TCA_BPF.FLAGS, uint32(DIRECT_ACTION)),
    ];
    return netlinkMessage(
      RTM.NEWTFILTER,
      REPLACE,
      trafficBody(indexOf(device), 1, CLSACT.EGRESS, FIRST_FOR_ALL),
      [attribute(TCA.KIND, cString('bpf')), attribute(TCA.OPTIONS, Buffer.concat(options))],
    );
  };
}

/** `struct tcmsg`: family, 3 bytes of padding, device index, handle, parent, info. */
function trafficBody(index: number, handle: number, parent: number, info: number): Buffer {
  return Buffer.concat([uint32(0), ...[index, handle, parent, info].map(uint32)]);
}

/** Descriptors of the loaded programs. They remain open: there are at most two. */
const loaded = new Map<PacketProgram['translatesTo'], number>();

function programFor(version: PacketProgram['translatesTo']): number {
  return loaded.getOrInsertComputed(version, () =>
    loadPacketProgram(translationProgram(version, ipBytes(TRANSLATED_PREFIX))),
  );
}

const NETLINK_ROUTE = 0;
let isPossible: boolean | undefined;

/** Whether the kernel accepts the programs. Tries it once, at the loopback device of a new namespace. */
export function canTranslate(): boolean {
  isPossible ??= tryPrograms();
  return isPossible;
}

function tryPrograms(): boolean {
  const socket = inNewNetworkNamespace(() => rawSocket.open(AF_NETLINK, SOCK_RAW_CLOEXEC, NETLINK_ROUTE));
  try {
    const numbers = { indexOf: () => 1, descriptorOf: () => -1 };
    const answer = Buffer.alloc(4_096);
    const requests = [
      hookRequest({ type: 'hook', device: 'lo' }),
      programRequest({ type: 'program', device: 'lo', translatesTo: 'ipv4' }),
      programRequest({ type: 'program', device: 'lo', translatesTo: 'ipv6' }),
    ];
    return requests.every((request) => {
      rawSocket.send(socket, request(numbers));
      return rawSocket.receive(socket, answer) !== undefined && errnoIn(answer) === 0;
    });
  } catch {
    return false;
  } finally {
    closeSync(socket);
  }
}
