import { readFileSync } from 'node:fs';
import type { ConnectionCounts, Traffic } from '#proto/types/load.ts';
import { maybeReadText } from '../files/maybe-read.ts';

/** Counters of one network interface. */
export interface InterfaceStats {
  readonly rx_bytes: number;
  readonly rx_packets: number;
  readonly rx_errors: number;
  readonly rx_dropped: number;
  readonly tx_bytes: number;
  readonly tx_packets: number;
  readonly tx_errors: number;
  readonly tx_dropped: number;
}

/** Returns the interface counters of a process's network namespace, without loopback. Empty if the process has ended. */
export function readInterfaceStats(pid: number): Record<string, InterfaceStats> {
  const text = maybeReadText(`/proc/${pid}/net/dev`, 'latin1');
  if (text === undefined) return {};
  const rows = text
    .trim()
    .split('\n')
    .slice(2)
    .map((line) => line.trim().split(/[:\s]+/));
  return Object.fromEntries(
    rows.filter(([name]) => name !== 'lo').map(([name, ...values]) => [name, statsOf(values)]),
  );
}

export function trafficOf(interfaces: readonly InterfaceStats[]): Traffic {
  return {
    receivedBytes: interfaces.reduce((sum, stats) => sum + stats.rx_bytes, 0),
    sentBytes: interfaces.reduce((sum, stats) => sum + stats.tx_bytes, 0),
  };
}

function statsOf(values: readonly string[]): InterfaceStats {
  const at = (index: number): number => Number(values[index] ?? 0);
  return {
    rx_bytes: at(0),
    rx_packets: at(1),
    rx_errors: at(2),
    rx_dropped: at(3),
    tx_bytes: at(8),
    tx_packets: at(9),
    tx_errors: at(10),
    tx_dropped: at(11),
  };
}

/**
 * Returns the counts of inbound TCP connections in a process's network namespace, IPv6 and loopback included; undefined if
 * the process has ended.
 */
export function readConnections(pid: number): ConnectionCounts | undefined {
  try {
    const texts = ['snmp', 'netstat'].map((name) => readFileSync(`/proc/${pid}/net/${name}`, 'utf8'));
    return connectionsIn(texts.join(''));
  } catch {
    return undefined;
  }
}

/**
 * Derives connection counts from /proc/net/snmp (RFC 4022) and /proc/net/netstat. `refused` is all resets sent (OutRsts),
 * less those for a close with unread data (TCPAbortOnClose) and those for data that arrived after a close (TCPAbortOnData).
 * Many TLS connections end in the second way; if the kernel has forgotten the connection by then, each further segment
 * counts as refused. Outbound connections raise the same counters, so one reset is subtracted for each of them
 * (ActiveOpens).
 */
export function connectionsIn(text: string): ConnectionCounts | undefined {
  const counter = tcpCounters(text);
  const accepted = counter('PassiveOpens');
  if (accepted === undefined) return undefined;
  const of = (name: string): number => counter(name) ?? 0;
  const [own, unread] = [of('ActiveOpens'), of('TCPAbortOnClose')];
  const refused = of('OutRsts') - unread - of('TCPAbortOnData') - Math.max(0, own - unread);
  return { accepted, refused: Math.max(0, refused), reset: Math.max(0, unread - own) };
}

/** Returns how many TCP connections were begun in a process's network namespace; undefined if the process has ended. */
export function readAttempts(pid: number): number | undefined {
  return tcpCounters(maybeReadText(`/proc/${pid}/net/snmp`) ?? '')('ActiveOpens');
}

/** Returns the reader of a counter by its name. The text has two lines for each protocol: its names, then its values. */
function tcpCounters(text: string): (name: string) => number | undefined {
  const rows = text.match(/^Tcp(Ext)?:.*/gm)?.map((line) => line.split(' ')) ?? [];
  return (name) => {
    const at = rows.findIndex((row) => row.includes(name));
    return at === -1 ? undefined : Number(rows[at + 1]?.[rows[at]?.indexOf(name) ?? 0]);
  };
}

/** CPU time of the whole machine since boot, idle time included, in nanoseconds. */
export function machineCpuNs(): number {
  const [, ...ticks] = readFileSync('/proc/stat', 'latin1').split('\n', 1)[0]?.trim().split(/\s+/) ?? [];
  return ticks.slice(0, 8).reduce((sum, value) => sum + Number(value), 0) * NS_PER_TICK;
}

/** Returns the time since boot that the machine's processors have worked, and their number. */
export function machineBusy(): { readonly busyNs: number; readonly cpus: number } {
  const text = readFileSync('/proc/stat', 'latin1');
  const [, user, nice, system, _idle, _waiting, irq, softIrq] = text.split('\n', 1)[0]?.split(/\s+/) ?? [];
  const ticks = [user, nice, system, irq, softIrq].reduce((sum, value) => sum + Number(value ?? 0), 0);
  return { busyNs: ticks * NS_PER_TICK, cpus: text.match(/^cpu\d/gm)?.length ?? 1 };
}

const NS_PER_TICK = 10_000_000;
