import { invalid, ShoalError } from '#proto/base/errors.ts';
import { isJsonObject, maybeParseJson } from '#proto/base/json.ts';
import type { BuildMessages } from '#proto/rpc/h2/buildkit-codec.ts';
import {
  ANY,
  checkOptions,
  FLAG,
  imageOptionsOf,
  ON,
  type SupportedOptions,
} from '../exporters/image-options.ts';

/** A cache that a client names with `--cache-to` or `--cache-from`: its type and attributes. */
export type CacheOption = BuildMessages['Typed'];

/** Options common to cache exports. The compression values are validated later, with the image export options. */
const WRITTEN = {
  mode: /^(min|max)$/,
  compression: ANY,
  'compression-level': ANY,
  'force-compression': FLAG,
  // Caches always have the form of an OCI image.
  'image-manifest': ON,
  'oci-mediatypes': ON,
  'ignore-error': FLAG,
};
const TO: Readonly<Record<string, SupportedOptions>> = {
  registry: { ...WRITTEN, ref: ANY, 'registry.insecure': FLAG },
  local: { ...WRITTEN, dest: ANY, tag: ANY },
  // The cache is part of the image, whose output has the options for layers.
  inline: { mode: /^min$/ },
};
const FROM: Readonly<Record<string, SupportedOptions>> = {
  registry: { ref: ANY, 'registry.insecure': FLAG },
  local: { src: ANY, digest: ANY, tag: ANY },
};

interface Caches {
  readonly exports: readonly CacheOption[];
  readonly imports: readonly CacheOption[];
}

/**
 * Returns the caches of a build request. `more` are imports that the client gave to the frontend. NOT_IMPLEMENTED if a cache
 * has a type or option that is not supported.
 */
export function cachesOf(
  { cache }: Pick<BuildMessages['SolveRequest'], 'cache'>,
  more: readonly CacheOption[] = [],
): Caches {
  const { exportRef = '', exportAttrs, importRefs = [] } = cache ?? {};
  const exports = [...(cache?.exports ?? []), ...(exportRef ? [inRegistry(exportRef, exportAttrs)] : [])];
  const imports = distinct([...(cache?.imports ?? []), ...more, ...importRefs.map((ref) => inRegistry(ref))]);
  for (const option of exports) {
    check(option, TO, '--cache-to');
    imageOptionsOf(option.attrs, undefined);
  }
  for (const option of imports) check(option, FROM, '--cache-from');
  return { exports, imports };
}

/** Returns the caches that the frontend options `cache-imports` (JSON) and `cache-from` (names in registries) name. */
export function cacheImportsIn(options: Readonly<Record<string, string>>): CacheOption[] {
  const text = options['cache-imports'] || 'null';
  const entries = maybeParseJson(text === 'null' ? '[]' : text);
  if (!Array.isArray(entries) || !entries.every(isJsonObject))
    throw invalid(`build option cache-imports: expected a JSON list of caches, got ${JSON.stringify(text)}`);
  const refs = (options['cache-from'] ?? '').split(',').filter((ref) => ref !== '');
  return [...entries.map(cacheOfJson), ...refs.map((ref) => inRegistry(ref))];
}

function cacheOfJson({ Type, Attrs }: Record<string, unknown>): CacheOption {
  const attrs = Object.entries(isJsonObject(Attrs) ? Attrs : {});
  return {
    type: String(Type),
    attrs: Object.fromEntries(attrs.map(([name, value]) => [name, String(value)])),
  };
}

function inRegistry(ref: string, attrs: CacheOption['attrs'] = {}): CacheOption {
  return { type: 'registry', attrs: { ...attrs, ref } };
}

/** Keeps the first mention of each cache. Clients name a cache in several places, for daemons of different ages. */
function distinct(caches: readonly CacheOption[]): CacheOption[] {
  const keys = caches.map(({ type, attrs }) =>
    [type, attrs['ref'], attrs['src'], attrs['digest']].join('\n'),
  );
  return caches.filter((_cache, index) => keys.indexOf(keys[index] ?? '') === index);
}

function check({ type, attrs }: CacheOption, known: typeof TO, option: string): void {
  const supported = Object.hasOwn(known, type) ? known[type] : undefined;
  if (supported) return checkOptions(`${option} type=${type}`, attrs, supported);
  const types = Object.keys(known).map((one) => `type=${one}`);
  throw new ShoalError(
    'NOT_IMPLEMENTED',
    `${option} type=${type} is not supported by this daemon: use ${types.join(' or ')}`,
  );
}

/** Returns an attribute. INVALID_ARGUMENT if it is missing. */
export function attributeOf({ type, attrs }: CacheOption, name: string): string {
  const value = attrs[name] ?? '';
  if (value !== '') return value;
  throw invalid(`build cache of type ${type}: ${name}=… is missing`);
}
