import type { SecretOrConfig } from '#proto/types/objects.ts';
import {
  isSharedByPreviews,
  type Preview,
  SHARED_SECRETS_KEY,
  sharedPrefixOf,
} from '#proto/types/previews.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';
import { findByNames, shortName } from '#proto/types/stacks.ts';
import { versionOf } from '../../orchestrator/secret-versions.ts';
import { isOfSwarm, namedReferencesOf } from '../../projects/references.ts';
import { type StoreView, wholeOf } from '../../store/view.ts';
import { ownerOf, type StackRequest } from './request.ts';
import type { StackDraft } from './stack-draft.ts';

/*
 * Keeps the values of production's secrets from a preview. Production is all that is no preview, because the files do not tell
 * under which name or in which project it runs. A refusal confirms a guess, so values are compared only with secrets that the
 * caller could also read by running code. If there may be others, the request must declare each secret of the preview as its own
 * or as shared, whatever its value.
 */

/** A secret as a service names it. */
interface Use {
  readonly name: string;
  readonly secret: SecretOrConfig | undefined;
  /** The environment variable in which tasks get it. */
  readonly variable?: string | undefined;
}

/** What a client stores for an empty file, because a secret cannot be empty. */
const EMPTY_TEMPLATE = '{{""}}';

/** Reports the secrets of a preview that have, or may have, a value of production. */
export function checkPreviewSecrets(
  { view, stack, findings }: StackDraft,
  request: StackRequest & { readonly preview: Preview },
  specs: readonly ServiceSpec[],
): void {
  const { preview, sharedSecrets = [], ownSecrets = [] } = request;
  const prefix = sharedPrefixOf(preview);
  const ofProduction = secretsOfProduction(wholeOf(view), stack);
  const readable = ofProduction.filter((secret) => isReadable(view, secret));
  const readsAll = !request.hasClosedProjects && readable.length === ofProduction.length;
  const byValue = Map.groupBy(readable, trimmedValueOf);
  const uses = specs.flatMap((spec) => usesOf(view, spec));
  for (const [name, all] of Map.groupBy(uses, (use) => use.name)) {
    const isExternal = name.startsWith(prefix);
    const key = isExternal ? name.slice(prefix.length) : shortName(stack, name);
    const keys = [...all.flatMap(({ variable }) => variable ?? []), key];
    if (keys.some((each) => sharedSecrets.includes(each))) continue;
    const own = all.flatMap(({ secret }) => (secret && isReadable(view, secret) ? secret : []));
    const same = own
      .map(trimmedValueOf)
      .filter(givesAccess)
      .flatMap((value) => byValue.get(value) ?? [])[0];
    const isUndecided = !readsAll && !isExternal && !ownSecrets.includes(name);
    if (same === undefined && !isUndecided) continue;
    const cause = same
      ? `a preview cannot have the value of the secret ${currentNameOf(same)}`
      : "it may have a value of production, because you may not read all of this cluster's secrets";
    const remedy = isExternal
      ? `give it another value with "shoal secret rotate ${name} FILE"`
      : 'give it another value in compose.preview.yaml';
    findings.add(
      { key: `secrets.${keys[0]}` },
      `${cause}: ${remedy}, or share it by writing "${SHARED_SECRETS_KEY}: [${keys[0]}]" at the top level of a Compose file`,
    );
  }
}

/** Returns all versions of the secrets that are not only those of previews. A replaced value may still be valid. */
function secretsOfProduction(view: StoreView, previewStack: string): SecretOrConfig[] {
  const isPreview = (stack: string | undefined): boolean =>
    stack !== undefined && (stack === previewStack || view.stacks.get(stack)?.preview !== undefined);
  const specs = [
    ...[...view.services.all()].map(({ spec }) => spec),
    ...[...view.deployments.unfinished.all()].flatMap(({ spec }) => spec.services),
  ];
  const used = new Set(
    specs
      .filter((spec) => !isPreview(ownerOf(spec)))
      .flatMap((spec) => usesOf(view, spec))
      .flatMap(({ secret }) => (secret ? currentNameOf(secret) : [])),
  );
  return [...view.secrets.all()].filter((each) => {
    const name = currentNameOf(each);
    return used.has(name) || !(isPreview(ownerOf(each.spec)) || isSharedByPreviews(name));
  });
}

function usesOf({ secrets }: StoreView, spec: ServiceSpec): Use[] {
  const ofTasks = (spec.task.container.secrets ?? []).map(({ id, name, environment }) => ({
    name,
    secret: secrets.get(id),
    variable: environment?.name,
  }));
  const ofLabels = namedReferencesOf(spec).flatMap(({ kind, fullNames }) => {
    const secret = kind === 'secret' ? findByNames(secrets, fullNames) : undefined;
    return secret === undefined ? [] : { name: secret.spec.name, secret };
  });
  return [...ofTasks, ...ofLabels];
}

/** A member's view also has the cluster's own secrets, which no task of a member may use. */
function isReadable(view: StoreView, secret: SecretOrConfig): boolean {
  if (view.whole === undefined) return true;
  return view.secrets.get(secret.id) !== undefined && !isOfSwarm(view.whole, 'secret', currentNameOf(secret));
}

function currentNameOf({ spec }: SecretOrConfig): string {
  return versionOf(spec) ?? spec.name;
}

function givesAccess(value: string): boolean {
  return value !== '' && value !== EMPTY_TEMPLATE;
}

/** Editors and `echo` add a line break, which most programs ignore. */
function trimmedValueOf({ spec }: SecretOrConfig): string {
  return Buffer.from(spec.data).toString('latin1').trim();
}
