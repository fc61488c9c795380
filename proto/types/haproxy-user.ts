/**
 * HAProxy's user and group. Debian and systemd give this id to no account, so no other program can read the keys, as
 * those that run under a shared account could.
 */
export const HAPROXY_ID = 65_530;
