import type * as wire from '../gen/shoal.ts';
import type { AssignedSecretOrConfig } from '../types/assignments.ts';
import type { SecretOrConfigId } from '../types/ids.ts';
import type { SecretOrConfig } from '../types/objects.ts';
import type { FileOrigin, SecretOrConfigReference, SecretOrConfigSpec } from '../types/specs.ts';
import { driver, rowConverter } from './common.ts';
import {
  type Converter,
  flag,
  id,
  messageConverter,
  optional,
  optionalList,
  ownBytes,
  text,
  textMap,
  uint32,
} from './shape.ts';

const target = messageConverter<NonNullable<SecretOrConfigReference['target']>, wire.FileReferenceTarget>(
  'target of a secret or config',
  {
    name: text,
    uid: text,
    gid: text,
    mode: uint32,
  },
);

const environment = messageConverter<
  NonNullable<SecretOrConfigReference['environment']>,
  wire.FileReferenceEnvironment
>('environment variable of a secret', { name: text });

const origin = messageConverter<FileOrigin, wire.FileReferenceOrigin>('origin of a secret or config', {
  uid: uint32,
  gid: uint32,
  mode: uint32,
  writable: optional(flag),
});

export const secretOrConfigReferences: Converter<readonly SecretOrConfigReference[], wire.FileReferenceList> =
  optionalList(
    messageConverter<SecretOrConfigReference, wire.FileReference>('reference to a secret or config', {
      id: id<SecretOrConfigId>(),
      name: text,
      target: optional(target),
      origin: optional(origin),
      environment: optional(environment),
      runtime: optional(flag),
    }),
  );

const secretOrConfigSpec = messageConverter<SecretOrConfigSpec, wire.FileSpec>('secret or config', {
  name: text,
  labels: optional(textMap),
  data: ownBytes,
  templating: optional(driver),
});

export const secretOrConfig = rowConverter<SecretOrConfig, wire.StoredFile>('secret or config', {
  id: id<SecretOrConfigId>(),
  spec: secretOrConfigSpec,
});

export const assignedSecretOrConfig = messageConverter<AssignedSecretOrConfig, wire.AssignedFile>(
  'assigned secret or config',
  {
    id: id<SecretOrConfigId>(),
    data: ownBytes,
    template: flag,
  },
);
