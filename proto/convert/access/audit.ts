import { isJsonObject, maybeParseJson } from '../../base/json.ts';
import type * as wire from '../../gen/shoal.ts';
import type { AuditFacts, AuditQuery, AuditRecord, AuditScope } from '../../types/access/audit.ts';
import { list, messageConverter, optional, text, uint32, uint64 } from '../shape.ts';

const project = messageConverter<AuditScope['projects'][number], wire.AuditedProject>('audited project', {
  name: text,
  sinceMs: uint64,
});

export const auditQuery = messageConverter<AuditQuery, wire.AuditQuery>('audit query', {
  user: text,
  project: text,
  object: text,
  action: text,
  result: text,
  sinceMs: optional(uint64),
  untilMs: optional(uint64),
  limit: uint32,
  scope: optional(messageConverter<AuditScope, wire.AuditScope>('audit scope', { projects: list(project) })),
});

export const auditFacts = messageConverter<AuditFacts, wire.AuditFacts>('audit facts', {
  user: optional(text),
  credential: optional(text),
  object: optional(text),
  project: optional(text),
  roles: optional(text),
});

const TEXT_FIELDS = ['Time', 'User', 'Credential', 'Address', 'Action', 'Object', 'Project', 'Result'];

/** Returns the records of some lines. Skips other lines, such as one that a crash has cut off. */
export function parseAuditLines(lines: readonly string[]): AuditRecord[] {
  const isRecord = (value: unknown): value is AuditRecord =>
    isJsonObject(value) && TEXT_FIELDS.every((field) => typeof value[field] === 'string');
  return lines.map(maybeParseJson).filter(isRecord);
}
