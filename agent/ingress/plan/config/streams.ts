import { sinceVersion } from '../before-3/syntax.ts';
import { STREAM_VARIABLE } from '../log-format.ts';
import { STREAMS_TABLE } from './names.ts';
import { found, type Lines } from './syntax.ts';

/* Answers that may never end: WebSockets, server-sent events and gRPC. */

/** Streams and passed connections may be silent for at least this time. */
const STREAM_TIMEOUT_MS_MIN = 3_600_000;
const IS_STREAM_TYPE = '{ res.fhdr(content-type) -i -m beg text/event-stream application/grpc }';
/** Only the end of the connection ends such a body, so the client would take a timeout for its end. */
const IS_UNSIZED = `!{ res.ver 2.0 } !${found('res.fhdr(content-length)')} !${found('res.fhdr(transfer-encoding)')}`;

export function streamTimeoutMs(routeTimeoutMs: number): number {
  return Math.max(routeTimeoutMs, STREAM_TIMEOUT_MS_MIN);
}

/** Before version 2.9, HAProxy can choose a timeout only by the request. Version 2.6 gives an unsized body the timeout of tunnels. */
export function streamRules(routeTimeoutMs: number): Lines {
  const action = `set-timeout server ${streamTimeoutMs(routeTimeoutMs)}`;
  const asksForEvents = '{ req.hdr(accept) -i -m beg text/event-stream }';
  const isGrpc = '{ req.fhdr(content-type) -i -m beg application/grpc }';
  return [
    `http-request ${action} if ${asksForEvents} || ${isGrpc}`,
    ...sinceVersion('2.9', [`http-response ${action} if ${IS_STREAM_TYPE} || ${IS_UNSIZED}`]),
    `http-response set-var(${STREAM_VARIABLE}) bool(true) if { status 101 } || ${IS_STREAM_TYPE}`,
    `http-response track-sc2 srv_name table ${STREAMS_TABLE} if ${found(`var(${STREAM_VARIABLE})`)}`,
  ];
}
