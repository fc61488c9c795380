import { invalid, messageOf } from '#proto/base/errors.ts';
import type { SecretOrConfig } from '#proto/types/objects.ts';
import { certificatesIn, textOf } from '../../../control/certificates/pem.ts';

/* Reads the config and the secret that the swarm's labels `shoal.acme.root` and `shoal.acme.eab` name. */

/** The credentials of an account that the user has with the authority (RFC 8555, section 7.3.4). */
export interface ExternalAccount {
  readonly kid: string;
  /** In base64url. */
  readonly hmacKey: string;
}

/** Returns the certificates in a config, in PEM. Throws INVALID_ARGUMENT if it has none. */
export function rootsIn({ spec }: SecretOrConfig): string[] {
  try {
    return certificatesIn(textOf(spec.data)).map((certificate) => certificate.toString());
  } catch (error) {
    throw invalid(`config ${spec.name} of the label shoal.acme.root cannot be used: ${messageOf(error)}`);
  }
}

/** Reads KEY_ID:HMAC_KEY, or the two on lines of their own. Throws INVALID_ARGUMENT without quoting the secret. */
export function externalAccountIn({ spec }: SecretOrConfig): ExternalAccount {
  const [, kid, hmacKey] =
    /^([!-~]{1,256})[:\s]\s*([\w+/-]{16,512}={0,2})$/.exec(textOf(spec.data).trim()) ?? [];
  if (kid !== undefined && hmacKey !== undefined) return { kid: kid.replace(/:$/, ''), hmacKey };
  throw invalid(
    `secret ${spec.name} of the label shoal.acme.eab cannot be used: expected KEY_ID:HMAC_KEY, with the key in base64url`,
  );
}
