/**
 * Returns the wait that a `Retry-After` header asks for, in milliseconds; undefined if the header is absent or invalid. It has
 * seconds or a date (RFC 9110, section 10.2.3). Some services send fractions of seconds.
 */
export function retryAfterMs(header: string | undefined, nowMs: number): number | undefined {
  const text = header ?? '';
  const ms = /^\d+(\.\d+)?$/.test(text) ? Number(text) * 1_000 : Date.parse(text) - nowMs;
  return Number.isNaN(ms) ? undefined : Math.max(0, Math.ceil(ms));
}
