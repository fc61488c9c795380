import type { SecretOrConfig } from '#proto/types/objects.ts';
import { type Preview, SHARED_SECRETS_KEY, sharedPrefixOf } from '#proto/types/previews.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';
import { findByNames, shortName } from '#proto/types/stacks.ts';
import { versionOf } from '../../orchestrator/secret-versions.ts';
import { isOfSwarm, namedReferencesOf } from '../../projects/references.ts';
import { type StoreView, wholeOf } from '../../store/view.ts';
import { ownerOf, type StackRequest } from './request.ts';
import type { StackDraft } from './stack-draft.ts';

/*
 * Keeps the values of production's secrets from a preview. A refusal confirms a guess, so values are compared only with secrets
 * that the caller could also read by running code. If production has others, the request must declare each secret of the
 * preview as its own or as shared, whatever its value.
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

/** Reports the secrets of a preview that have, or may have, a value of the stack that it copies. */
export function checkPreviewSecrets(
  { view, stack, findings }: StackDraft,
  { preview, sharedSecrets = [], ownSecrets = [] }: StackRequest & { readonly preview: Preview },
  specs: readonly ServiceSpec[],
): void {
  const { of } = preview;
  const prefix = sharedPrefixOf(preview);
  const ofProduction = secretsOfStack(wholeOf(view), of);
  const readable = ofProduction.filter((secret) => isReadable(view, secret));
  const uses = specs.flatMap((spec) => usesOf(view, spec));
  for (const [name, all] of Map.groupBy(uses, (use) => use.name)) {
    const isExternal = name.startsWith(prefix);
    const key = isExternal ? name.slice(prefix.length) : shortName(stack, name);
    const keys = [...all.flatMap(({ variable }) => variable ?? []), key];
    if (keys.some((each) => sharedSecrets.includes(each))) continue;
    const own = all.flatMap(({ secret }) => (secret && isReadable(view, secret) ? secret : []));
    const same = readable.find((other) => own.some((secret) => hasSameValue(secret, other)));
    const isUndecided = readable.length < ofProduction.length && !isExternal && !ownSecrets.includes(name);
    if (same === undefined && !isUndecided) continue;
    const cause = same
      ? `a preview cannot have the value that ${of} has in its secret ${currentNameOf(same)}`
      : `it may have the value that it has in ${of}, whose secrets you may not read`;
    const remedy = isExternal
      ? `give it another value with "shoal secret rotate ${name} FILE"`
      : 'give it another value in compose.preview.yaml';
    findings.add(
      { key: `secrets.${keys[0]}` },
      `${cause}: ${remedy}, or share it by writing "${SHARED_SECRETS_KEY}: [${keys[0]}]" at the top level of a Compose file`,
    );
  }
}

/** Returns all versions of the secrets that a stack owns or uses. A replaced value may still be valid. */
function secretsOfStack(view: StoreView, stack: string): SecretOrConfig[] {
  const specs = [
    ...[...view.services.all()].flatMap(({ spec }) => (ownerOf(spec) === stack ? spec : [])),
    ...view.deployments.unfinishedOf(stack).flatMap(({ spec }) => spec.services),
  ];
  const used = new Set(
    specs
      .flatMap((spec) => usesOf(view, spec))
      .flatMap(({ secret }) => (secret ? currentNameOf(secret) : [])),
  );
  return [...view.secrets.all()].filter(
    (each) => ownerOf(each.spec) === stack || used.has(currentNameOf(each)),
  );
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

/** Editors and `echo` add a line break, which most programs ignore. An empty value gives no access. */
function hasSameValue(a: SecretOrConfig, b: SecretOrConfig): boolean {
  const value = trimmedValueOf(a);
  return value !== '' && value !== EMPTY_TEMPLATE && value === trimmedValueOf(b);
}

function trimmedValueOf({ spec }: SecretOrConfig): string {
  return Buffer.from(spec.data).toString('latin1').trim();
}
