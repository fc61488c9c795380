import { closeSync } from 'node:fs';
import type { Clock } from '#proto/base/clock.ts';
import { maybeReadText } from '../files/maybe-read.ts';
import { rawSocket } from '../sys.ts';
import { type ProgramResult, runProgram } from './net-program.ts';
import { AF_NETLINK, HEADER_BYTES, netlinkMessage, SOCK_RAW_CLOEXEC } from './netlink.ts';

/** Access to the packet filters of the daemon's own network namespace. */
export interface FirewallPrograms {
  /** Returns nftables' generation number, which increases with every change of the ruleset. */
  generation(): number;
  /** Returns the address families with a filter table of iptables-legacy, which nftables does not list. */
  legacyFamilies(): readonly ('ip' | 'ip6')[];
  /** Runs `nft`, `iptables-…` or `firewall-cmd` to its end. Throws UNAVAILABLE if it cannot be started. */
  run(argv: readonly [string, ...string[]], input?: string): Promise<ProgramResult>;
}

export function linuxFirewallPrograms(modules: { readonly clock: Pick<Clock, 'timer'> }): FirewallPrograms {
  return {
    generation: nftGeneration,
    legacyFamilies: () => (['ip', 'ip6'] as const).filter(hasLegacyFilter),
    run: (argv, input = '') => runProgram(undefined, argv, input, modules),
  };
}

/** Reads the kernel's list of tables, because listing a table with iptables-legacy would create that table. */
function hasLegacyFilter(family: 'ip' | 'ip6'): boolean {
  return maybeReadText(`/proc/self/net/${family}_tables_names`)?.split('\n').includes('filter') ?? false;
}

const NETLINK_NETFILTER = 12;
/** Netlink message type: subsystem nftables (10), message NFT_MSG_GETGEN (16); linux/netfilter/nf_tables.h */
const GET_GENERATION = (10 << 8) | 16;
/** Offset of the generation number in the answer: after struct nfgenmsg and the header of the first attribute. */
const GENERATION_AT = HEADER_BYTES + 4 + 4;

function nftGeneration(): number {
  const socket = rawSocket.open(AF_NETLINK, SOCK_RAW_CLOEXEC, NETLINK_NETFILTER);
  try {
    const answer = Buffer.alloc(4_096);
    rawSocket.send(socket, netlinkMessage(GET_GENERATION, 0, Buffer.alloc(4), []));
    const length = rawSocket.receive(socket, answer) ?? 0;
    return length < GENERATION_AT + 4 ? 0 : answer.readUInt32BE(GENERATION_AT);
  } finally {
    closeSync(socket);
  }
}
