import { ShoalError } from '#proto/base/errors.ts';
import { mayTake } from '#proto/http/access.ts';
import { familiarName } from '#proto/image/reference.ts';
import type { BuildMessages } from '#proto/rpc/h2/buildkit-codec.ts';
import type { Caller } from '#proto/types/access/caller.ts';
import { defaultBuildProject, imagePrefixOf, projectOfImage } from '#proto/types/access/image-names.ts';
import { ALL_PROJECTS } from '#proto/types/access/rights.ts';
import { SAFE_ULIMITS } from '#proto/types/container-rules.ts';
import type { CacheOption } from '../caches/cache-options.ts';
import { tagsIn } from '../exporters/image-exporter.ts';
import { ANY, OFF, type SupportedOptions } from '../exporters/image-options.ts';
import type { FrontendOptions } from './frontend.ts';

/*
 * What the build of a caller who is not an administrator may ask for. Everything that is not listed is refused. A name
 * that ends in `:` or `.` stands for all names with that start.
 */

const anyValue = (...names: readonly string[]): SupportedOptions =>
  Object.fromEntries(names.map((name) => [name, ANY]));

const ULIMIT = `(${SAFE_ULIMITS.join('|')})=[^,]*`;

const FRONTEND: SupportedOptions = {
  ...anyValue('filename', 'dockerfilekey', 'target', 'platform', 'multi-platform', 'contextsubdir'),
  ...anyValue('build-arg:', 'label:', 'no-cache', 'image-resolve-mode', 'hostname', 'add-hosts', 'shm-size'),
  // The caches that these name are judged like those of the request.
  ...anyValue('cache-from', 'cache-imports'),
  // These are without effect, or refused for every caller unless they name the built-in behaviour.
  ...anyValue('source', 'cmdline', 'requestid', 'frontend.caps', 'attest:', 'vcs:'),
  ...anyValue('input-metadata:', 'local-sessionid:', 'sharedkey:'),
  'force-network-mode': /^(default|sandbox|none|)$/,
  ulimit: new RegExp(`^(${ULIMIT}(,${ULIMIT})*)?$`),
  // Files come from the client: the daemon would fetch an address from the node's own network.
  context: /^(http:\/\/buildkit-session\/\w+)?$/,
  'context:': /^(local|docker-image|input):/,
};

const LAYERS = anyValue('compression', 'compression-level', 'force-compression', 'oci-mediatypes');
const STORED_IMAGE: SupportedOptions = {
  ...LAYERS,
  ...anyValue('name', 'annotation.', 'annotation-manifest.', 'annotation-index.'),
  ...anyValue('source-date-epoch', 'rewrite-timestamp'),
  // Without effect.
  ...anyValue('load', 'unpack', 'prefer-image-digest', 'attestation-inline', 'buildinfo', 'buildinfo-attrs'),
  // Compose always sends it.
  push: OFF,
};

type Types = Readonly<Record<string, SupportedOptions>>;

const OUTPUTS: Types = { moby: STORED_IMAGE, image: STORED_IMAGE };
const CACHES: Types = {
  registry: { ...LAYERS, ...anyValue('ref', 'mode', 'image-manifest', 'ignore-error') },
  inline: anyValue('mode'),
};

/** The parts of a build request that are judged. */
export interface WantedBuild {
  readonly entitlements: readonly string[];
  readonly outputs: readonly BuildMessages['Typed'][];
  readonly caches: readonly CacheOption[];
  readonly options?: FrontendOptions;
  /** The names of the frontend's inputs. */
  readonly inputs?: readonly string[];
}

/** Throws FORBIDDEN if a build has anything that only an administrator may ask for. Pure. */
export function checkBuild(caller: Caller, wanted: WantedBuild): void {
  const { entitlements, outputs, caches, options = {}, inputs = [] } = wanted;
  const found = [
    ...entitlements.map((name) => `the entitlement ${name}`),
    ...unlisted(options, FRONTEND).map((name) => OPTION_TEXTS.get(name) ?? `the option ${name}`),
    ...(inputs.includes('context') ? [REMOTE_CONTEXT] : []),
    ...outputs.flatMap((output) => unlistedIn('output', output, OUTPUTS)),
    ...caches.flatMap((cache) => unlistedIn('cache', cache, CACHES)),
  ];
  if (found.length > 0) throw onlyAdministrators(caller, [...new Set(found)].slice(0, SHOWN_MAX).join(', '));
  projectOfTags(caller, outputs);
}

const SHOWN_MAX = 10;
export const REMOTE_CONTEXT = 'a context that the daemon fetches';
const OPTION_TEXTS: ReadonlyMap<string, string> = new Map([
  ['context', REMOTE_CONTEXT],
  ['force-network-mode', 'a network other than default and none'],
  ['ulimit', `a ulimit other than ${SAFE_ULIMITS.join(', ')}`],
]);

/** Returns the names of the options that are not allowed. Values are left out: they may contain credentials. */
function unlisted(given: Readonly<Record<string, string>>, allowed: SupportedOptions): string[] {
  const rules = Object.entries(allowed);
  const isAllowed = (name: string, value: string): boolean =>
    rules.some(
      ([key, values]) => (/[:.]$/.test(key) ? name.startsWith(key) : name === key) && values.test(value),
    );
  return Object.entries(given).flatMap(([name, value]) => (isAllowed(name, value) ? [] : name));
}

function unlistedIn(kind: string, { type, attrs }: BuildMessages['Typed'], types: Types): string[] {
  const allowed = Object.hasOwn(types, type) ? types[type] : undefined;
  if (allowed === undefined) return [`the ${kind} type ${type}`];
  return unlisted(attrs, allowed).map((name) => `the ${kind} option ${name}`);
}

/** Returns the project whose images and cache a build may use: that of its tags. Throws FORBIDDEN. Pure. */
export function projectOfBuild(caller: Caller, outputs: WantedBuild['outputs']): string {
  return projectOfTags(caller, outputs) ?? defaultBuildProject(caller);
}

function projectOfTags(caller: Caller, outputs: WantedBuild['outputs']): string | undefined {
  const tags = outputs.flatMap(({ attrs }) => tagsIn(attrs['name']));
  const [first] = tags.map(projectOfImage);
  const isOwn = first !== undefined && first !== ALL_PROJECTS && mayTake(caller, 'build', first);
  const foreign = tags.find((tag) => !isOwn || projectOfImage(tag) !== first);
  if (foreign === undefined) return first;
  throw new ShoalError(
    'FORBIDDEN',
    `${caller.name} may not build the image ${familiarName(foreign)}: all its names must start with ${imagePrefixOf('PROJECT')}, for one project in which ${caller.name} is a deployer. "shoal deploy" gives the images of a Compose file such names`,
  );
}

/** Returns the refusal of a feature of builds that no project can be granted. */
export function onlyAdministrators({ name }: Caller, feature: string): ShoalError {
  return new ShoalError(
    'FORBIDDEN',
    `not allowed in builds of ${name}: ${feature}. Only an administrator can do this`,
  );
}
