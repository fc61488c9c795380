import { invalid, ShoalError } from '#proto/base/errors.ts';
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

/** Returns the caches of a build request. NOT_IMPLEMENTED if one has a type or option that is not supported. */
export function cachesOf({ cache }: Pick<BuildMessages['SolveRequest'], 'cache'>): {
  readonly exports: readonly CacheOption[];
  readonly imports: readonly CacheOption[];
} {
  const { exports = [], imports = [] } = cache ?? {};
  for (const option of exports) {
    check(option, TO, '--cache-to');
    imageOptionsOf(option.attrs, undefined);
  }
  for (const option of imports) check(option, FROM, '--cache-from');
  return { exports, imports };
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
