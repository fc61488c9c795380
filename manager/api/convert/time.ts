/** RFC 3339 has no later time. A node can report one, on which `Date` would throw. */
const LAST_MS = Date.UTC(10_000, 0) - 1;

/** Formats milliseconds since 1970 as RFC 3339. */
export function timestamp(ms: number): string {
  return new Date(Math.min(ms, LAST_MS)).toISOString();
}

/** Returns version, creation and update time, which all stored objects have. */
export function metaView({
  version,
  createdAtMs,
  updatedAtMs,
}: {
  readonly version: number;
  readonly createdAtMs: number;
  readonly updatedAtMs: number;
}): { readonly Version: { readonly Index: number }; readonly CreatedAt: string; readonly UpdatedAt: string } {
  return {
    Version: { Index: version },
    CreatedAt: timestamp(createdAtMs),
    UpdatedAt: timestamp(updatedAtMs),
  };
}
