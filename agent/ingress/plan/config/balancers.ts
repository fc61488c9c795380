import type { IngressSettings } from '#proto/types/ingress/state.ts';
import { planPath } from '../plan-files.ts';
import { BALANCERS_TABLE, DRAINED, MAPS, SHUTS_DOWN } from './names.ts';
import { found, type Lines, quoted, subnetAcl } from './syntax.ts';

/* For load balancers in front of the nodes: the PROXY protocol, and the health address. */

/** This runs before the header of a private socket is read, when its connections have no IP address. */
export function proxyProtocolRules({ proxyProtocolFrom = [] }: IngressSettings): Lines {
  return [
    ...subnetAcl('balancer', 'src', proxyProtocolFrom),
    proxyProtocolFrom.length > 0 && 'tcp-request connection expect-proxy layer4 if balancer',
  ];
}

const IS_CHECK = '{ path -m str /.shoal/health }';
const IS_READY = [DRAINED, SHUTS_DOWN]
  .map((key) => `!${found(`str(${key}),map(${planPath(MAPS.health)})`)}`)
  .join(' ');

function answer(status: number, text: string): string {
  return `return status ${status} content-type text/plain string ${quoted(`${text}\n`)} hdr cache-control no-store`;
}

/** `gpc0` counts the failures that an address has been told in a row. */
export const HEALTH_RULES: Lines = [
  `http-request set-log-level silent if ${IS_CHECK}`,
  `http-request track-sc0 src table ${BALANCERS_TABLE} if ${IS_CHECK}`,
  `http-request set-var(txn.failures) sc0_clr_gpc0 if ${IS_CHECK} ${IS_READY}`,
  `http-request ${answer(200, 'ready')} if ${IS_CHECK} ${IS_READY}`,
  `http-request sc-inc-gpc0(0) if ${IS_CHECK}`,
  `http-request ${answer(503, 'leaving')} if ${IS_CHECK}`,
];
