import type { AuditQuery, AuditRecord } from '#proto/types/access/audit.ts';

/** Matches all records. */
export const ALL_RECORDS: AuditQuery = {
  user: '',
  project: '',
  object: '',
  action: '',
  result: '',
  limit: 10_000,
};

/** Returns a record of a successful change by `ann`, `second` seconds after 1970. */
export function auditRecord(second: number, more: Partial<AuditRecord> = {}): AuditRecord {
  return {
    Time: new Date(second * 1_000).toISOString(),
    ...{ User: 'ann', Credential: 'c1', Address: '192.0.2.1' },
    ...{ Action: 'service.update', Object: 'web', Project: 'shop', Result: 'ok' },
    ...more,
  };
}
