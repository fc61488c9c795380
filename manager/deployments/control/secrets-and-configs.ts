import { invalid } from '#proto/base/errors.ts';
import { newId, type SecretOrConfigId } from '#proto/types/ids.ts';
import type { SecretOrConfig } from '#proto/types/objects.ts';
import { sameValue } from '#proto/types/same-value.ts';
import type { SecretOrConfigSpec } from '#proto/types/specs.ts';
import { shortName } from '#proto/types/stacks.ts';
import { checkSecretOrConfigSpec } from '../../control/secrets-and-configs.ts';
import {
  answersToName,
  asOtherVersion,
  putSecretOrConfig,
  type SecretOrConfigKind,
  versionOf,
} from '../../orchestrator/secret-versions.ts';
import { ownerOf, ownerText } from './request.ts';
import { isRotatedAway } from './rotated.ts';
import { addChange, type StackDraft } from './stack-draft.ts';

/** The version that a deployment uses, by the name of the secret or config. */
export type Versions = ReadonlyMap<string, SecretOrConfigId>;

interface PreparedVersions {
  readonly used: Versions;
  /** The used versions, and those with the files' content that a rotation has replaced. */
  readonly ids: readonly SecretOrConfigId[];
}

/**
 * Finds the version with the requested content of each secret or config, or creates it in the draft. If a rotation has
 * replaced that content, the rotated version stays.
 */
export function prepareVersions(
  draft: StackDraft,
  kind: SecretOrConfigKind,
  specs: readonly SecretOrConfigSpec[],
): PreparedVersions {
  const own = [...draft.view[`${kind}s`].all()].filter(({ spec }) => ownerOf(spec) === draft.stack);
  const files = { kind, own, requested: new Set(specs.map(({ name }) => name)) };
  const used = new Map<string, SecretOrConfigId>();
  const replaced: SecretOrConfigId[] = [];
  for (const spec of specs) {
    const key = `${kind}s.${shortName(draft.stack, spec.name)}`;
    const rotation = rotationOf(draft, files, spec);
    const data = rotation?.current.spec.data ?? spec.data;
    const id = draft.findings.attempt({ key }, () => prepareVersion(draft, files, { ...spec, data }));
    if (id !== undefined) used.set(spec.name, id);
    if (rotation === undefined) continue;
    replaced.push(rotation.replaced.id);
    draft.findings.warn(
      { key },
      `the ${kind} keeps its rotated value, because the files still have an earlier one. Put the new value there, or roll back with "shoal ${kind} rotate ${spec.name} FILE"`,
    );
  }
  return { used, ids: [...replaced, ...used.values()] };
}

/** Returns the version with the requested content and the current one, if rotations lie between them. */
function rotationOf(
  { view, stack }: StackDraft,
  { kind, own }: StackFiles,
  spec: SecretOrConfigSpec,
): Record<'replaced' | 'current', SecretOrConfig> | undefined {
  const current = view[`${kind}s`].byName(spec.name);
  if (current === undefined || hasSameContent(current.spec, spec)) return undefined;
  const replaced = own
    .filter((each) => answersToName(each, spec.name) && hasSameContent(each.spec, spec))
    .find((each) => isRotatedAway(view, { stack, kind, current }, each));
  return replaced && { replaced, current };
}

/** The secrets, or the configs, of a stack. */
interface StackFiles {
  readonly kind: SecretOrConfigKind;
  /** All stored versions. */
  readonly own: readonly SecretOrConfig[];
  /** The names in the request, which a new version must not take. */
  readonly requested: ReadonlySet<string>;
}

function prepareVersion(
  draft: StackDraft,
  { kind, own, requested }: StackFiles,
  spec: SecretOrConfigSpec,
): SecretOrConfigId {
  checkSecretOrConfigSpec(kind, spec);
  const table = draft.view[`${kind}s`];
  const current = table.byName(spec.name);
  if (current !== undefined) checkOwner(kind, current, draft.stack);
  const isWanted = (each?: SecretOrConfig): boolean =>
    each !== undefined && answersToName(each, spec.name) && hasSameContent(each.spec, spec);
  const found = isWanted(current) ? current : own.find(isWanted);
  const id = found?.id ?? newId<'secret or config'>(draft.random);
  // Either this is the current version, or there is none at all. Other versions get the name when the deployment succeeds.
  const hasName = found === current;
  const isTaken = (name: string): boolean => requested.has(name) || table.byName(name) !== undefined;
  const stored = hasName ? spec : asOtherVersion(spec, isTaken);
  // Labels reach no task, so other labels need no new version.
  if (found === undefined || !sameValue(found.spec.labels, stored.labels))
    addChange(draft, putSecretOrConfig(kind, id, { ...stored, name: found?.spec.name ?? stored.name }));
  return id;
}

function checkOwner(kind: SecretOrConfigKind, { spec }: SecretOrConfig, stack: string): void {
  if (ownerOf(spec) !== stack)
    throw invalid(
      `${kind} ${spec.name} ${ownerText(spec)}: to use it, declare it with "external: true"; or choose another name`,
    );
  const name = versionOf(spec);
  if (name !== undefined) throw invalid(`${spec.name} is a version of ${kind} ${name}: choose another name`);
}

function hasSameContent(a: SecretOrConfigSpec, b: SecretOrConfigSpec): boolean {
  return Buffer.compare(a.data, b.data) === 0 && sameValue(a.templating, b.templating);
}
