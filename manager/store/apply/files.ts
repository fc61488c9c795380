import { refuseTakenName } from './unique-names.ts';
import type { NewRow, Writer } from './writer.ts';

/** Creates a secret or config, or replaces its row. */
export function putSecretOrConfig(
  writer: Writer,
  table: 'secret' | 'config',
  object: NewRow<'secret'>,
): void {
  refuseTakenName(writer, table, object.id, object.spec.name);
  writer.put(table, object);
}
