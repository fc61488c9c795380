import type { AccessPort, Credential, User } from '#proto/types/access/login.ts';
import type { Maker } from '#proto/types/access/maker.ts';
import type { ExternalIdentity } from '#proto/types/access/oidc.ts';
import type { Owner, Project, Quota } from '#proto/types/access/project.ts';
import { type Grant, type Rights, ROLES } from '#proto/types/access/rights.ts';
import fc from '#test/support/fast-check.ts';
import { count, flag, object, text } from './specs.ts';

const stored = { version: count, createdAtMs: count, updatedAtMs: count };
const id = fc.constantFrom('a', 'b', 'c');

const grant = object<Grant>({ project: fc.constantFrom('*', 'a', 'b'), role: fc.constantFrom(...ROLES) }, {});
export const anyRights = object<Rights>(
  { isAdministrator: flag, grants: fc.array(grant, { maxLength: 3 }) },
  { isReadOnly: flag },
);

export const anyAccessPort = object<AccessPort>(
  {
    ...stored,
    id,
    isEnabled: flag,
    port: fc.nat({ max: 65_535 }),
    hosts: fc.array(text, { maxLength: 2 }),
    source: fc.constantFrom('authority', 'acme', 'secret'),
    root: text,
    key: text,
  },
  { secretName: text },
);

export const anyUser = object<User>({ ...stored, id, rights: anyRights }, { secret: text });

const external = object<ExternalIdentity>(
  { source: text, subject: text, groups: fc.array(text, { maxLength: 2 }) },
  {},
);

const maker = object<Maker>({ name: text }, { userAtMs: count, external, isRemoved: flag });

export const anyCredential = object<Credential>(
  {
    ...stored,
    id,
    kind: fc.constantFrom('certificate', 'token', 'invitation', 'session', 'link'),
    name: text,
    origin: text,
    secret: text,
    expiresAtMs: count,
  },
  { user: text, rights: anyRights, external, maker, project: text, address: text },
);

const texts = fc.array(text, { maxLength: 3 });
const quota = object<Quota>({}, { nanoCpus: count, memoryBytes: count, replicas: count });
export const anyProject = object<Project>(
  { ...stored, id, hosts: texts, ports: texts, exceptions: texts, quota },
  { hasFixedStacks: flag, previewDomain: text, lifetimeMsMax: count },
);
export const anyOwner = object<Owner>({ ...stored, id, project: text }, { maker });
