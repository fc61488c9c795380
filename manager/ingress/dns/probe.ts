import { isIpv6 } from '#proto/base/ip.ts';
import { OutgoingError, type SendHttp } from '#proto/http/outgoing/send.ts';
import type { Node } from '#proto/types/objects.ts';
import type { SilentMachinesModules } from '../../leader/silent-machines.ts';

export interface ProbeModules extends Pick<SilentMachinesModules, 'answers'> {
  /** Must use no proxy. */
  readonly sendHttp: SendHttp;
}

const RESPONSE_MS_MAX = 4_000;
const UNREACHABLE: readonly unknown[] = ['ECONNREFUSED', 'EHOSTUNREACH', 'ENETUNREACH', 'EHOSTDOWN'];

/**
 * Returns false if a node's health check shows that it serves no routes. It asks at the advertised address, because a node that
 * the cluster cannot reach cannot reach the tasks either.
 */
export async function servesRoutes(
  { status: { addr = '' }, description }: Node,
  port: number,
  { sendHttp, answers }: ProbeModules,
): Promise<boolean> {
  const url = `http://${isIpv6(addr) ? `[${addr}]` : addr}:${port}/.shoal/health`;
  const isMachineUp = answers(description?.peerAddr ?? '');
  try {
    return (await sendHttp({ method: 'GET', url, msMax: RESPONSE_MS_MAX, bytesMax: 0 })).status === 200;
  } catch (error) {
    const code = error instanceof OutgoingError ? error.code : undefined;
    // At its connection limit HAProxy does not respond. Removing the node would send its crowd to the others.
    if (code === 'LATE') return await isMachineUp;
    // HAProxy closes the connection if it expects the PROXY protocol from this address.
    return !UNREACHABLE.includes(code);
  }
}
