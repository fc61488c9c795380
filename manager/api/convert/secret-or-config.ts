import {
  absentEncodedAs,
  type Field,
  mappedField,
  objectField,
  textField,
  textMapField,
  withDefault,
} from '#proto/api/specs/fields.ts';
import { driverField } from '#proto/api/specs/task-spec.ts';
import { invalid } from '#proto/base/errors.ts';
import type { SecretOrConfig } from '#proto/types/objects.ts';
import type { SecretOrConfigSpec } from '#proto/types/specs.ts';
import type { SecretOrConfigKind } from '../../orchestrator/secret-versions.ts';
import { metaView } from './time.ts';

/*
 * Converts secrets and configs.
 */

const BASE64 = /^[A-Za-z0-9+/]*={0,2}$/;

/** Bytes in base64, as Go encodes them. */
const data: Field<Uint8Array> = mappedField<Uint8Array, string>(textField, {
  decode(given, path) {
    const plain = given.replace(/[\r\n]/g, '');
    if (plain.length % 4 !== 0 || !BASE64.test(plain)) throw invalid(`invalid JSON: ${path} must be base64`);
    return Uint8Array.from(Buffer.from(plain, 'base64'));
  },
  encode: (bytes) => Buffer.from(bytes).toString('base64'),
});

const NO_DATA = new Uint8Array();

export const secretOrConfigSpec = objectField<SecretOrConfigSpec>(
  {
    name: ['Name', withDefault(textField, '')],
    labels: ['Labels', absentEncodedAs(textMapField, {})],
    data: ['Data', withDefault(data, NO_DATA)],
    templating: ['Templating', driverField],
  },
  { refused: { Driver: 'secret drivers' } },
);

/** Converts a secret or config for the API, which never returns the data of secrets. */
export function secretOrConfigView(
  kind: SecretOrConfigKind,
  object: SecretOrConfig,
): Record<string, unknown> {
  const { Data, ...spec } = secretOrConfigSpec.encode(object.spec) as Record<string, unknown>;
  return { ID: object.id, ...metaView(object), Spec: kind === 'secret' ? spec : { ...spec, Data } };
}
