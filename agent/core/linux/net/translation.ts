/*
 * Two programs for the kernel (eBPF) that translate the headers of packets between IPv6 and IPv4 (RFC 7915), so that
 * IPv6 clients reach servers that only have IPv4. Each runs on one end of a veth pair, for the packets that leave
 * through it. The last 4 bytes of an IPv6 address are the IPv4 address. The checksums of TCP and UDP are not changed:
 * they remain valid if the first 12 bytes do not change the sum (RFC 6052, section 4.1).
 */

/** The IP version of the packets that a program makes. */
export type TranslationTarget = 'ipv4' | 'ipv6';

/** Numbers of helper functions (linux/bpf.h). */
const HELPER = { STORE_BYTES: 9, LOAD_BYTES: 26, CSUM_DIFF: 28, CHANGE_PROTO: 31 } as const;
/** Operation codes (linux/bpf_common.h, linux/bpf.h). */
const OP = {
  ADD: 0x07,
  ADD_REGISTER: 0x0f,
  JUMP_EQUAL: 0x15,
  JUMP_UNEQUAL: 0x55,
  AND: 0x57,
  SHIFT_RIGHT: 0x77,
  XOR: 0xa7,
  CALL: 0x85,
  EXIT: 0x95,
  MOVE: 0xb7,
  MOVE_REGISTER: 0xbf,
  MOVE_REGISTER_32: 0xbc,
  SWAP: 0xdc,
} as const;
/** Operation codes of loads and stores by size in bytes. */
const LOAD: Readonly<Record<number, number>> = { 1: 0x71, 2: 0x69, 4: 0x61 };
const STORE: Readonly<Record<number, number>> = { 1: 0x73, 2: 0x6b, 4: 0x63 };
const STORE_VALUE: Readonly<Record<number, number>> = { 2: 0x6a, 4: 0x62 };
/** Results of a program (linux/pkt_cls.h). */
const TC_ACT = { OK: 0, SHOT: 2 } as const;

/** R0 has results, R1 to R5 arguments; R6 to R9 keep their values during calls. R10 is the end of the stack. */
type Register = 0 | 1 | 2 | 3 | 4 | 5 | 6 | 7 | 10;

const ETHERNET_BYTES = 14;
/** Position of the protocol in the Ethernet header, which the IP header follows. */
const PROTOCOL_AT = 12;
/** Protocols with ports (IANA). The checksum of SCTP does not include addresses. */
const PORT_PROTOCOLS = { TCP: 6, UDP: 17, SCTP: 132 } as const;
/** The protocol of an Ethernet frame, as the little-endian number that is stored. */
const PROTOCOL = { ipv4: 0x0008, ipv6: 0xdd86 } as const;
const HEADER = { ipv4: 20, ipv6: 40 } as const;
/** Positions on the stack: the header that was read, and the protocol and header to write. */
const READ = -48;
const WRITTEN = { ipv4: READ - HEADER.ipv4, ipv6: READ - HEADER.ipv6 } as const;

class Program {
  readonly #instructions: Buffer[] = [];
  /** Indexes of the instructions that jump to the final "drop packet" code. */
  readonly #drops: number[] = [];

  add(op: number, to: Register, value = 0, from: Register = 0, offset = 0): this {
    const instruction = Buffer.from([op, to | (from << 4), 0, 0, 0, 0, 0, 0]);
    instruction.writeInt16LE(offset, 2);
    instruction.writeInt32LE(value | 0, 4);
    this.#instructions.push(instruction);
    return this;
  }

  move(to: Register, from: Register): this {
    return this.add(OP.MOVE_REGISTER, to, 0, from);
  }

  load(bytes: 1 | 2 | 4, to: Register, at: number): this {
    return this.add(LOAD[bytes] as number, to, 0, 10, at);
  }

  store(bytes: 1 | 2 | 4, from: Register, at: number): this {
    return this.add(STORE[bytes] as number, 10, 0, from, at);
  }

  storeValue(bytes: 2 | 4, value: number, at: number): this {
    return this.add(STORE_VALUE[bytes] as number, 10, value, 0, at);
  }

  copy(bytes: 1 | 2 | 4, from: number, to: number): this {
    return this.load(bytes, 7, from).store(bytes, 7, to);
  }

  dropUnless(register: Register, value: number): this {
    this.#drops.push(this.#instructions.length);
    return this.add(OP.JUMP_UNEQUAL, register, value);
  }

  /** Calls a helper function with the packet (R6), a position in it, and a part of the stack. */
  callWithBytes(helper: number, position: number, at: number, bytes: number): this {
    return this.move(1, 6)
      .add(OP.MOVE, 2, position)
      .move(3, 10)
      .add(OP.ADD, 3, at)
      .add(OP.MOVE, 4, bytes)
      .add(OP.MOVE, 5, 0)
      .add(OP.CALL, 0, helper)
      .dropUnless(0, 0);
  }

  /** Replaces the IPv4 header by an empty IPv6 header, or the reverse. The caller must fill in the new header. */
  changeVersion(to: TranslationTarget): this {
    return this.move(1, 6)
      .add(OP.MOVE, 2, PROTOCOL[to])
      .add(OP.MOVE, 3, 0)
      .add(OP.CALL, 0, HELPER.CHANGE_PROTO)
      .dropUnless(0, 0);
  }

  /** Drops packets of protocols without ports. */
  requirePorts(at: number): this {
    const { TCP, UDP, SCTP } = PORT_PROTOCOLS;
    return this.load(1, 7, at)
      .add(OP.JUMP_EQUAL, 7, TCP, 0, 2)
      .add(OP.JUMP_EQUAL, 7, UDP, 0, 1)
      .dropUnless(7, SCTP);
  }

  /** Copies a length in network byte order, changed by `difference`. */
  copyLength(from: number, to: number, difference: number): this {
    return this.load(2, 7, from)
      .add(OP.SWAP, 7, 16)
      .add(OP.ADD, 7, difference)
      .add(OP.SWAP, 7, 16)
      .store(2, 7, to);
  }

  /** Adds the upper half of the 32-bit sum in R0 to the lower one. */
  fold(): this {
    return this.move(7, 0).add(OP.SHIFT_RIGHT, 7, 16).add(OP.AND, 0, 0xffff).add(OP.ADD_REGISTER, 0, 0, 7);
  }

  /** Writes the protocol of the frame and the new IP header, and lets the packet pass. */
  finish(to: TranslationTarget): Buffer {
    const at = WRITTEN[to] - (ETHERNET_BYTES - PROTOCOL_AT);
    this.storeValue(2, PROTOCOL[to], at)
      .callWithBytes(HELPER.STORE_BYTES, PROTOCOL_AT, at, WRITTEN[to] - at + HEADER[to])
      .add(OP.MOVE, 0, TC_ACT.OK)
      .add(OP.EXIT, 0);
    const end = this.#instructions.length;
    this.add(OP.MOVE, 0, TC_ACT.SHOT).add(OP.EXIT, 0);
    for (const index of this.#drops) this.#instructions[index]?.writeInt16LE(end - index - 1, 2);
    return Buffer.concat(this.#instructions);
  }
}

/**
 * Returns the instructions of the program that makes packets of this version. IPv6 addresses begin with the first 12
 * bytes of `prefix`.
 */
export function translationProgram(to: TranslationTarget, prefix: Buffer): Buffer {
  return to === 'ipv4' ? toIpv4() : toIpv6(prefix);
}

function toIpv4(): Buffer {
  const ip = WRITTEN.ipv4;
  return new Program()
    .move(6, 1)
    .callWithBytes(HELPER.LOAD_BYTES, ETHERNET_BYTES, READ, HEADER.ipv6)
    .load(1, 7, READ)
    .add(OP.SHIFT_RIGHT, 7, 4)
    .dropUnless(7, 6)
    .requirePorts(READ + 6)
    .changeVersion('ipv4')
    .storeValue(2, 0x0045, ip) // version 4, a header of 5 words
    .copyLength(READ + 4, ip + 2, HEADER.ipv4)
    .storeValue(2, 0, ip + 4)
    .storeValue(2, 0x0040, ip + 6) // "don't fragment"
    .copy(1, READ + 7, ip + 8)
    .copy(1, READ + 6, ip + 9)
    .storeValue(2, 0, ip + 10)
    .copy(4, READ + 20, ip + 12)
    .copy(4, READ + 36, ip + 16)
    .add(OP.MOVE, 1, 0)
    .add(OP.MOVE, 2, 0)
    .move(3, 10)
    .add(OP.ADD, 3, ip)
    .add(OP.MOVE, 4, HEADER.ipv4)
    .add(OP.MOVE, 5, 0)
    .add(OP.CALL, 0, HELPER.CSUM_DIFF)
    .add(OP.MOVE_REGISTER_32, 0, 0, 0)
    .fold()
    .fold()
    .add(OP.XOR, 0, 0xffff)
    .store(2, 0, ip + 10)
    .finish('ipv4');
}

function toIpv6(prefix: Buffer): Buffer {
  const ip = WRITTEN.ipv6;
  const program = new Program()
    .move(6, 1)
    .callWithBytes(HELPER.LOAD_BYTES, ETHERNET_BYTES, READ, HEADER.ipv4)
    .load(1, 7, READ)
    .dropUnless(7, 0x45) // version 4 without options
    .load(2, 7, READ + 6)
    .add(OP.AND, 7, 0xff3f)
    .dropUnless(7, 0) // no fragment
    .requirePorts(READ + 9)
    .changeVersion('ipv6')
    .storeValue(4, 0x00000060, ip)
    .copyLength(READ + 2, ip + 4, -HEADER.ipv4)
    .copy(1, READ + 9, ip + 6)
    .copy(1, READ + 8, ip + 7);
  for (const [from, to] of [
    [READ + 12, ip + 8],
    [READ + 16, ip + 24],
  ] as const) {
    for (const at of [0, 4, 8]) program.storeValue(4, prefix.readInt32LE(at), to + at);
    program.copy(4, from, to + 12);
  }
  return program.finish('ipv6');
}
