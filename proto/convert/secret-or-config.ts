import type * as wire from '../gen/shoal.ts';
import type { AssignedSecretOrConfig } from '../types/assignments.ts';
import type { SecretOrConfigId } from '../types/ids.ts';
import type { SecretOrConfig, Stored } from '../types/objects.ts';
import type { SecretOrConfigReference, SecretOrConfigSpec } from '../types/specs.ts';
import type { Need } from '../types/version.ts';
import { driver, storedObject } from './common.ts';
import {
  type Converter,
  flag,
  id,
  messageConverter,
  optional,
  optionalList,
  ownBytes,
  since,
  text,
  textMap,
  uint32,
} from './shape.ts';

/*
 * Converters for secrets and configs.
 */

/** Secrets and configs exist from 0.2.0 on. */
export const SECRETS_AND_CONFIGS: Need = { release: '0.2.0', what: 'secrets or configs' };

const target = messageConverter<NonNullable<SecretOrConfigReference['target']>, wire.FileReferenceTarget>(
  'target of a secret or config',
  {
    name: text,
    uid: text,
    gid: text,
    mode: uint32,
  },
);

export const secretOrConfigReferences: Converter<readonly SecretOrConfigReference[], wire.FileReferenceList> =
  optionalList(
    messageConverter<SecretOrConfigReference, wire.FileReference>('reference to a secret or config', {
      id: id<SecretOrConfigId>(),
      name: text,
      target: optional(target),
      runtime: optional(flag),
    }),
  );

const secretOrConfigSpec = messageConverter<SecretOrConfigSpec, wire.FileSpec>('secret or config', {
  name: text,
  labels: optional(textMap),
  data: ownBytes,
  templating: optional(driver),
});

/** A secret or config without the fields that the store adds. */
export const unstoredSecretOrConfig = since(
  SECRETS_AND_CONFIGS,
  messageConverter<Omit<SecretOrConfig, keyof Stored>, Omit<wire.StoredFile, 'stored'>>('secret or config', {
    id: id<SecretOrConfigId>(),
    spec: secretOrConfigSpec,
  }),
);

export const secretOrConfig = storedObject<SecretOrConfig, wire.StoredFile>(
  'secret or config',
  unstoredSecretOrConfig,
);

export const assignedSecretOrConfig = messageConverter<AssignedSecretOrConfig, wire.AssignedFile>(
  'assigned secret or config',
  {
    id: id<SecretOrConfigId>(),
    data: ownBytes,
    template: flag,
  },
);
