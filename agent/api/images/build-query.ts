import { invalid } from '#proto/base/errors.ts';
import { isJsonObject, maybeParseJson } from '#proto/base/json.ts';
import { fieldNames, type JsonObject } from '#proto/http/json-names.ts';
import { registryAuths } from '#proto/http/registry-auth.ts';
import { type ApiRequest, boolQuery } from '#proto/http/types.ts';
import { formatPlatform, parsePlatform } from '#proto/image/platform.ts';
import { parseReference } from '#proto/image/reference.ts';
import type { BuildQuery } from '../../buildkit/api/classic-route.ts';
import type { BuildOptions } from '../../core/build/build.ts';
import { buildHostConfig } from '../../core/build/container-settings.ts';
import type { HostConfig } from '../../core/containers/container-types.ts';

/*
 * The parameters of POST /build, which both builders share. Docker's Go SDK sends `null` for each unset map or list.
 */

/** Parses a build request. INVALID_ARGUMENT with Docker's message for a malformed or unsupported parameter. */
export function parseBuildQuery({ query, headers }: Pick<ApiRequest, 'query' | 'headers'>): BuildQuery {
  refuseUnsupported(query);
  return {
    options: { ...optionsOf(query), auths: registryAuths(headers) },
    remote: query.get('remote') ?? '',
    session: query.get('session') ?? '',
    outputs: listOf(query, 'outputs', outputOf),
  };
}

/** True if the request asks for BuildKit, false for the classic builder. */
export function wantsBuildkit(query: URLSearchParams): boolean {
  const version = query.get('version') || '1';
  if (version !== '1' && version !== '2') throw invalid(`invalid version "${version}": expected 1 or 2`);
  return version === '2';
}

function refuseUnsupported(query: URLSearchParams): void {
  if (boolQuery(query, 'squash')) throw invalid('squash is only supported with experimental mode');
  if (query.has('securityopt')) throw invalid('security options are not supported on linux');
  const isolation = query.get('isolation') || 'default';
  if (isolation !== 'default') throw invalid(`unsupported isolation: "${isolation}"`);
}

function optionsOf(query: URLSearchParams): Omit<BuildOptions, 'auths'> {
  const [dockerfile, target, platform] = ['dockerfile', 'target', 'platform'].map((name) => query.get(name));
  const forceRemove = boolQuery(query, 'forcerm');
  return {
    tags: query
      .getAll('t')
      .filter((tag) => tag !== '')
      .map(tagOf),
    buildArgs: new Map(textsOf(jsonMap(query, 'buildargs', 'build args'))),
    labels: Object.fromEntries(textsOf(jsonMap(query, 'labels', 'labels'))),
    noCache: boolQuery(query, 'nocache'),
    cacheFrom: listOf(query, 'cachefrom', textOf),
    pull: boolQuery(query, 'pull'),
    remove: forceRemove || !query.get('rm') || boolQuery(query, 'rm'),
    forceRemove,
    network: query.get('networkmode') || 'default',
    host: hostConfigOf(query),
    ...(dockerfile && { dockerfile }),
    ...(target && { target }),
    ...(platform && { platform: platformsOf(platform, query) }),
  };
}

/** Returns the platforms in their canonical form. Only BuildKit takes several, joined by commas. */
function platformsOf(text: string, query: URLSearchParams): string {
  const names = wantsBuildkit(query) ? text.split(',') : [text];
  return names.map((name) => formatPlatform(parsePlatform(name))).join(',');
}

function tagOf(text: string): BuildOptions['tags'][number] {
  const reference = parseReference(text);
  if (reference.digest !== undefined) throw invalid('build tag cannot contain a digest');
  return reference;
}

/** Parses a parameter that is a JSON object of strings. `title` names it in the error. */
function jsonMap(query: URLSearchParams, name: string, title: string): JsonObject {
  const parsed = maybeParseJson(query.get(name) || 'null');
  if (parsed === null) return {};
  if (isTextMap(parsed)) return parsed;
  throw invalid(`error reading ${title}: ${name} must be a JSON object of strings`);
}

function isTextMap(value: unknown): value is JsonObject {
  return isJsonObject(value) && Object.values(value).every((one) => one === null || typeof one === 'string');
}

/** Leaves out null values: clients send null for `--build-arg NAME` if the variable is not set in their environment. */
function textsOf(map: JsonObject): [string, string][] {
  return Object.entries(map).filter((entry): entry is [string, string] => typeof entry[1] === 'string');
}

function hostConfigOf(query: URLSearchParams): Partial<HostConfig> {
  return buildHostConfig({
    number: (name) => wholeNumber(query.get(name)),
    text: (name) => query.get(name) ?? '',
    extraHosts: listOf(query, 'extrahosts', textOf),
    ulimits: listOf(query, 'ulimits', ulimitOf),
  });
}

/** Parses a whole number. Anything else counts as 0, as in Docker. */
function wholeNumber(text: string | null): number {
  const value = Number(text ?? 0);
  return Number.isSafeInteger(value) ? value : 0;
}

/**
 * Returns the values of a parameter, which may be repeated or contain a JSON list. `parse` returns undefined for a
 * malformed item.
 */
function listOf<T>(query: URLSearchParams, name: string, parse: (item: unknown) => T | undefined): T[] {
  const items = query
    .getAll(name)
    .filter((text) => text !== '')
    .flatMap((text): unknown => (/^[[{]|^null$/.test(text) ? maybeParseJson(text) : text));
  const parsed = items.filter((item) => item !== null).map(parse);
  if (parsed.every((item) => item !== undefined)) return parsed;
  throw invalid(`error reading ${name} settings`);
}

function textOf(item: unknown): string | undefined {
  return typeof item === 'string' ? item : undefined;
}

const spelled = fieldNames(['Name', 'Soft', 'Hard', 'Type', 'Attrs']);

function ulimitOf(item: unknown): NonNullable<HostConfig['Ulimits']>[number] | undefined {
  const { Name, Soft, Hard } = isJsonObject(item) ? spelled(item) : {};
  const limits = [Soft ?? 0, Hard ?? 0];
  if (typeof Name !== 'string' || !limits.every(Number.isSafeInteger)) return undefined;
  return { Name, Soft: Number(limits[0]), Hard: Number(limits[1]) };
}

function outputOf(item: unknown): BuildQuery['outputs'][number] | undefined {
  const { Type: type, Attrs } = isJsonObject(item) ? spelled(item) : {};
  const attrs = Attrs ?? {};
  if (typeof type !== 'string' || !isTextMap(attrs)) return undefined;
  return { type, attrs: Object.fromEntries(textsOf(attrs)) };
}
