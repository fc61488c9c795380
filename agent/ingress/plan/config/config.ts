import { buffersOf } from '../buffers.ts';
import { LOG_LINE_BYTES_MAX } from '../log-format.ts';
import { LUA_FILE } from '../lua/script.ts';
import { LOG_SOCKET, planPath, relaySocket, VERSION_VARIABLE } from '../plan-files.ts';
import { globalLimitLines } from './admission.ts';
import { type FrontendOpts, frontendSections } from './frontends.ts';
import {
  BALANCERS_TABLE,
  CREDENTIALS_TABLE,
  HELD_TABLE,
  OPEN_TABLE,
  RESPONDING_TABLE,
  RETRIES_MAX,
  STATUS_TEXTS,
  STREAMS_TABLE,
} from './names.ts';
import { quoted, section } from './syntax.ts';

/** Log lines wait here while the daemon is busy: about 50,000 of them. */
const LOG_RING_BYTES = 8 * 1_024 * 1_024;

/** Longer than the 60 s for which common load balancers keep their connections. A shorter `timeout client` would end them first. */
export const KEEP_ALIVE_MS = 75_000;

const GLOBAL_LINES = [
  `log ring@requests len ${LOG_LINE_BYTES_MAX} format raw local0`,
  `lua-load-per-thread ${planPath(LUA_FILE)}`,
  // By HTTP/2, browsers send each cookie as a header.
  'tune.http.maxhdr 1024',
  // With the default of 64 KiB, an upload over 50 ms of latency reaches only 1.3 MB/s.
  'tune.h2.initial-window-size 1048576',
  'ssl-default-bind-options ssl-min-ver TLSv1.2',
  'ssl-default-bind-ciphers ECDHE+AESGCM:ECDHE+CHACHA20',
  'ssl-load-extra-files none',
];

function globalSection({ settings, capacity }: FrontendOpts): string {
  const { bytes, readBytesMax } = buffersOf(settings);
  return section('global', [
    `tune.bufsize ${bytes}`,
    `tune.maxrewrite ${bytes - readBytesMax}`,
    ...globalLimitLines(capacity),
    ...GLOBAL_LINES,
  ]);
}

const RELAY_ADDRESS = `"unix@${relaySocket(`$\{${VERSION_VARIABLE}-only}`)}"`;

const LOG_RING = section('ring requests', [
  'format raw',
  `maxlen ${LOG_LINE_BYTES_MAX}`,
  `size ${LOG_RING_BYTES}`,
  'timeout connect 1s',
  'timeout server 24h',
  `server relay ${RELAY_ADDRESS}`,
]);

/**
 * A ring of HAProxy 2.6 connects again without a pause, which takes a whole processor while the daemon is away. This
 * relay limits the attempts. It discards the lines that it cannot deliver.
 */
const LOG_RELAY = section('listen log-relay', [
  'mode tcp',
  `bind ${RELAY_ADDRESS} mode 600`,
  'no option abortonclose',
  'rate-limit sessions 10',
  'retries 0',
  'timeout client 24h',
  'timeout client-fin 1s',
  'timeout server 24h',
  `server daemon unix@${LOG_SOCKET}`,
]);

/** `http-error` does not take these statuses in HAProxy 2.6. */
const ERROR_PAGES = Object.entries(STATUS_TEXTS)
  .filter(([status]) => !['411', '421', '431'].includes(status))
  .map(
    ([status, text]) =>
      `http-error status ${status} content-type text/plain string ${quoted(`${status} ${text}\n`)} hdr cache-control no-store`,
  );

const DEFAULTS = section('defaults', [
  'mode http',
  'balance roundrobin',
  'option dontlognull',
  // HAProxy 2.6 notices that a client of HTTP/1.1 has left only if its frontend has this option, too.
  'option abortonclose',
  'option redispatch 1',
  `retries ${RETRIES_MAX}`,
  // Enough for one lost SYN. A dead machine delays a request by this time.
  'timeout connect 2s',
  'timeout check 2s',
  'timeout http-request 10s',
  `timeout http-keep-alive ${KEEP_ALIVE_MS}`,
  'timeout client-fin 30s',
  'timeout server 1m',
  ...ERROR_PAGES,
]);

const TABLES = [
  section(`backend ${OPEN_TABLE}`, ['stick-table type integer size 1k store conn_cur']),
  ...[HELD_TABLE, RESPONDING_TABLE].map((name) =>
    section(`backend ${name}`, ['stick-table type string len 128 size 100k expire 1m store conn_cur']),
  ),
  section(`backend ${CREDENTIALS_TABLE}`, ['stick-table type binary len 32 size 100k expire 10m']),
  section(`backend ${STREAMS_TABLE}`, ['stick-table type string len 64 size 100k expire 1m store conn_cur']),
  section(`backend ${BALANCERS_TABLE}`, ['stick-table type ipv6 size 1k expire 1m store gpc0']),
];

/** Returns the configuration without the backends of routes. */
export function configText(opts: FrontendOpts): string {
  return [globalSection(opts), LOG_RING, DEFAULTS, LOG_RELAY, ...TABLES, ...frontendSections(opts)].join(
    '\n',
  );
}
