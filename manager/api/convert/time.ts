import { isoTime } from '#proto/base/duration.ts';

/** Formats milliseconds since 1970 as RFC 3339. */
export function timestamp(ms: number): string {
  return isoTime(ms);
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
