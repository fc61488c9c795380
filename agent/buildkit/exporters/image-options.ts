import { invalid, ShoalError } from '#proto/base/errors.ts';
import type { LayerCompression } from '../../core/image/jobs/pack.ts';

/** The options of an output by name, as clients send them. */
export type ExporterAttributes = Readonly<Record<string, string>>;

/** The document that gets an annotation: a manifest or index, or the descriptor that refers to it. */
export type AnnotationPlace = 'manifest' | 'index' | 'manifest-descriptor' | 'index-descriptor';

export interface Annotation {
  readonly place: AnnotationPlace;
  /** Only for the image of this platform; default: for all. */
  readonly platform?: string | undefined;
  readonly key: string;
  readonly value: string;
}

/** How the manifests and layers of an exported image are written. */
export interface ImageOptions {
  /** Default: layers keep their current compression. */
  readonly compression?: LayerCompression;
  readonly level?: number;
  /** Compress the layers of base images as well. */
  readonly isForced: boolean;
  /** Media types of Docker instead of those of OCI. */
  readonly isDockerType: boolean;
  readonly annotations: readonly Annotation[];
  /** Latest creation time in the image, in seconds since the epoch. */
  readonly epoch?: number;
  /** Apply `epoch` to the files of the layers as well. */
  readonly rewriteTimes: boolean;
}

const COMPRESSIONS = ['gzip', 'zstd', 'uncompressed'] as const;
const LEVEL_MAX = { gzip: 9, zstd: 22, uncompressed: 22 } as const;

/** Values as Go's `strconv.ParseBool` reads them. An option without a value is on. */
export const ON = /^(1|t|true|)$/i;
export const OFF = /^(0|f|false)$/i;
export const FLAG = /^(1|t|true|0|f|false|)$/i;
export const ANY = /^/;

/** The spelling is BuildKit's. */
export const DANGLING_ONLY_IF_UNNAMED = 'danging-name-empty-only';

/** The options of each output with the values that this daemon supports. */
const COMMON = { dest: ANY, 'source-date-epoch': ANY };
const IMAGE = {
  ...COMMON,
  name: ANY,
  compression: ANY,
  'compression-level': ANY,
  'force-compression': FLAG,
  'oci-mediatypes': FLAG,
  'rewrite-timestamp': FLAG,
  // Without effect: images have no foreign layers, attestations or build information here.
  'prefer-nondist-layers': FLAG,
  'attestation-inline': FLAG,
  'oci-artifact': FLAG,
  buildinfo: FLAG,
  'buildinfo-attrs': FLAG,
};
const STORED = {
  ...IMAGE,
  push: FLAG,
  'push-by-digest': FLAG,
  store: FLAG,
  'name-canonical': FLAG,
  'dangling-name-prefix': ANY,
  [DANGLING_ONLY_IF_UNNAMED]: FLAG,
  'registry.insecure': FLAG,
  // Without effect: stored images are always complete and unpacked, and clients always get the image id.
  'unsafe-internal-store-allow-incomplete': FLAG,
  load: FLAG,
  unpack: FLAG,
  'prefer-image-digest': FLAG,
};
const ARCHIVE = { ...IMAGE, tar: FLAG };
const FILES = { ...COMMON, mode: /^copy$/, 'platform-split': FLAG, 'attestation-prefix': ANY };
const SUPPORTED: Readonly<Record<string, SupportedOptions>> = {
  moby: STORED,
  image: STORED,
  oci: ARCHIVE,
  docker: ARCHIVE,
  local: FILES,
  tar: FILES,
};

const ANNOTATION =
  /^annotation(?:-(manifest|index|manifest-descriptor|index-descriptor))?(?:\[(.+?)\])?\.(.+)$/s;

/** The pattern of accepted values for each option name. */
export type SupportedOptions = Readonly<Record<string, RegExp>>;

/** Throws NOT_IMPLEMENTED for the first unsupported option name or value. `owner` names the output or cache in the error. */
export function checkOptions(owner: string, attrs: ExporterAttributes, supported: SupportedOptions): void {
  for (const [name, value] of Object.entries(attrs))
    if (!Object.hasOwn(supported, name) || !supported[name]?.test(value))
      throw new ShoalError('NOT_IMPLEMENTED', `${owner}: ${name}=${value} is not supported`);
}

/**
 * Checks the options of an output, and returns warnings about those without effect, which BuildKit ignores. Throws
 * NOT_IMPLEMENTED for an option that BuildKit applies and this daemon cannot, and INVALID_ARGUMENT for a wrong value.
 */
export function checkExporter(type: string, attrs: ExporterAttributes, epoch: string | undefined): string[] {
  const owner = `--output type=${type === 'moby' ? 'image' : type}`;
  const supported = SUPPORTED[type] ?? {};
  const isImage = supported !== FILES;
  // Clients give the annotations of a build to all its outputs.
  const given = Object.entries(attrs).filter(([name]) => !ANNOTATION.test(name));
  // In BuildKit, options such as `containerimage.config` replace parts of the image.
  const isApplied = (name: string): boolean =>
    Object.hasOwn(supported, name) || (isImage && name.startsWith('containerimage.'));
  const applied = Object.fromEntries(given.filter(([name]) => isApplied(name)));
  checkOptions(owner, applied, supported);
  const { rewriteTimes } = imageOptionsOf(applied, epoch);
  const warnings = given.filter(([name]) => !isApplied(name)).map(([name]) => `${name} has no effect`);
  if (isOn(applied, 'rewrite-timestamp') && !rewriteTimes)
    warnings.push('rewrite-timestamp has no effect without the build argument SOURCE_DATE_EPOCH');
  return warnings.map((warning) => `${owner}: ${warning}`);
}

/** The latest time that a Date can hold, in seconds. */
const EPOCH_MAX = 8_640_000_000_000;

/** `epoch` is the build argument SOURCE_DATE_EPOCH. */
export function imageOptionsOf(attrs: ExporterAttributes, epoch: string | undefined): ImageOptions {
  const compression = compressionOf(attrs['compression']);
  const level = wholeNumber('compression-level', attrs['compression-level']);
  const limit = LEVEL_MAX[compression ?? 'gzip'];
  if (level !== undefined && level > limit)
    throw invalidOption('compression-level', attrs['compression-level'], `a number up to ${limit}`);
  const isDockerType = isOff(attrs, 'oci-mediatypes') && !isOn(attrs, 'oci-artifact');
  const seconds = epochIn(attrs, epoch);
  return {
    ...(compression !== undefined && { compression }),
    ...(level !== undefined && compression !== 'uncompressed' && { level }),
    ...(seconds !== undefined && { epoch: seconds }),
    isForced: isOn(attrs, 'force-compression'),
    isDockerType,
    annotations: Object.entries(attrs).flatMap(([name, value]) => annotationOf(name, value) ?? []),
    rewriteTimes: isOn(attrs, 'rewrite-timestamp') && seconds !== undefined,
  };
}

/** Returns the time of a reproducible output in seconds: its own option, else the build argument SOURCE_DATE_EPOCH. */
export function epochIn(attrs: ExporterAttributes, epoch: string | undefined): number | undefined {
  const seconds = wholeNumber('SOURCE_DATE_EPOCH', attrs['source-date-epoch'] ?? epoch);
  if (seconds !== undefined && seconds > EPOCH_MAX)
    throw invalidOption('SOURCE_DATE_EPOCH', String(seconds), `a number up to ${EPOCH_MAX}`);
  return seconds;
}

/** True if a flag is given and on. */
export function isOn(attrs: ExporterAttributes, name: string): boolean {
  return attrs[name] !== undefined && ON.test(attrs[name]);
}

/** True if a flag is given and off. */
export function isOff(attrs: ExporterAttributes, name: string): boolean {
  return attrs[name] !== undefined && !ON.test(attrs[name]);
}

function compressionOf(value: string | undefined): LayerCompression | undefined {
  const found = COMPRESSIONS.find((one) => one === value);
  if (value === undefined || found) return found;
  throw new ShoalError(
    'NOT_IMPLEMENTED',
    `compression=${value} is not supported: use ${COMPRESSIONS.join(', ')}`,
  );
}

function annotationOf(name: string, value: string): Annotation | undefined {
  const [, place = 'manifest', platform, key] = ANNOTATION.exec(name) ?? [];
  return key === undefined ? undefined : { place: place as AnnotationPlace, platform, key, value };
}

function wholeNumber(name: string, text: string | undefined): number | undefined {
  if (text === undefined || text === '') return undefined;
  if (/^\d{1,15}$/.test(text)) return Number(text);
  throw invalidOption(name, text, 'a whole number');
}

function invalidOption(name: string, value: string | undefined, expected: string): ShoalError {
  return invalid(`${name}=${value}: expected ${expected}`);
}
