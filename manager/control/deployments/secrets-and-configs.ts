import { invalid } from '#proto/base/errors.ts';
import { newId, type SecretOrConfigId } from '#proto/types/ids.ts';
import type { SecretOrConfig } from '#proto/types/objects.ts';
import type { SecretOrConfigSpec } from '#proto/types/specs.ts';
import {
  answersToName,
  asOtherVersion,
  putSecretOrConfig,
  type SecretOrConfigKind,
  versionOf,
} from '../../orchestrator/deployments/versions.ts';
import { sameValue } from '../../store/same.ts';
import { checkSecretOrConfigSpec } from '../secrets-and-configs.ts';
import { shortName } from './problems.ts';
import { ownerOf, ownerText } from './request.ts';
import { addChange, type StackDraft } from './stack-draft.ts';

/** The version that a deployment uses, by the name of the secret or config. */
export type Versions = ReadonlyMap<string, SecretOrConfigId>;

/** Finds the version with the requested content of each secret or config, or creates it in the draft. */
export function prepareVersions(
  draft: StackDraft,
  kind: SecretOrConfigKind,
  specs: readonly SecretOrConfigSpec[],
): Versions {
  const table = draft.view[`${kind}s`];
  const own = [...table.all()].filter(({ spec }) => ownerOf(spec) === draft.stack);
  const requested = new Set(specs.map(({ name }) => name));
  const isTaken = (name: string): boolean =>
    requested.has(name) || draft.view[`${kind}s`].byName(name) !== undefined;
  const prepare = (spec: SecretOrConfigSpec): SecretOrConfigId => {
    checkSecretOrConfigSpec(kind, spec);
    const current = draft.view[`${kind}s`].byName(spec.name);
    if (current !== undefined) checkOwner(kind, current, draft.stack);
    const versions = [...(current ? [current] : []), ...own.filter((each) => answersToName(each, spec.name))];
    const found = versions.find((each) => hasSameContent(each.spec, spec));
    const id = found?.id ?? newId<'secret or config'>(draft.random);
    const hasName = found === undefined ? current === undefined : found === current;
    const stored = hasName ? spec : asOtherVersion(spec, isTaken);
    // Labels reach no task, so other labels need no new version.
    if (found === undefined || !sameValue(found.spec.labels, stored.labels))
      addChange(draft, putSecretOrConfig(kind, id, { ...stored, name: found?.spec.name ?? stored.name }));
    return id;
  };
  return new Map(
    specs.flatMap((spec) => {
      const id = draft.findings.attempt({ key: `${kind}s.${shortName(draft.stack, spec.name)}` }, () =>
        prepare(spec),
      );
      return id === undefined ? [] : [[spec.name, id] as const];
    }),
  );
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
