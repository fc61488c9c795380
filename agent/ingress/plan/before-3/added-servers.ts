/**
 * HAProxy 2.6 has this default only for the servers of its configuration: added ones would get a connection for each request.
 * With HTTP/2 they do anyway, because `add server` refuses `max-reuse`.
 */
export const REUSE = 'pool-max-conn -1';
