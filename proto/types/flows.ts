/**
 * Selects connection tracking entries: those of all protocols (SCTP included), of UDP, or of TCP connections that have ended.
 * `ended` and `lost` select all, and also reset the clients of a task that has ended, or whose node is lost.
 */
export type FlowKind = 'all' | 'udp' | 'closed tcp' | 'ended' | 'lost';

/** One direction of a connection tracking entry. */
export interface Tuple {
  readonly source: string;
  readonly destination: string;
  readonly sourcePort: number;
  readonly destinationPort: number;
}

/** The firewall mark of connections that are being reset. It lies outside the marks of all instances. */
export const RESET_MARK = 0x5b000000;

/** Takes the place of an address, to select only the entries of one port. */
export function atPort(address: string, port: number): string {
  return `${address} ${port}`;
}

/** Connection tracking does not list which side has closed its half. */
const OPEN_STATES = ['SYN_RECV', 'ESTABLISHED', 'FIN_WAIT', 'CLOSE_WAIT'];

/**
 * Returns what happens to a selected entry. That of a connection to a lost node stays until the next call, because the client's
 * response needs it. An ended task's address may be reused at once, and its half-closed connections may have unread responses.
 */
export function treatmentOf(
  kind: FlowKind,
  { state = '', mark }: { readonly state?: string | undefined; readonly mark?: number | undefined },
): { readonly resets: boolean; readonly deletes: boolean } {
  if (kind === 'lost' && OPEN_STATES.includes(state)) return { resets: true, deletes: mark === RESET_MARK };
  return { resets: kind === 'ended' && state === 'ESTABLISHED', deletes: true };
}
