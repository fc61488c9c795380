import { invalid } from '#proto/base/errors.ts';
import { isJsonObject, maybeParseJson } from '#proto/base/json.ts';
import { fieldNames } from '#proto/http/json-names.ts';
import type { ApiRequest } from '#proto/http/types.ts';
import type { Platform } from '#proto/image/platform.ts';
import { configPlatform, parsePlatform } from '#proto/image/platform.ts';

/** From API 1.52, save and load take several platforms. */
const SEVERAL_MINOR_MIN = 52;

const spelled = fieldNames(['os', 'architecture', 'variant']);

/** Returns the platforms in a repeatable parameter. Each is an OCI platform in JSON, or `os/arch[/variant]`. */
export function platformsQuery(query: URLSearchParams, name = 'platform'): Platform[] {
  return query
    .getAll(name)
    .filter((text) => text !== '' && text !== 'null')
    .map((text) => (text.startsWith('{') ? platformOfJson(text) : parsePlatform(text)));
}

/** Returns the parameter `platform` of a request that takes one at most. */
export function platformQuery(query: URLSearchParams): Platform | undefined {
  const [platform, ...more] = platformsQuery(query);
  if (more.length > 0) throw invalid('multiple platform parameters not supported');
  return platform;
}

/** Returns the platforms of a request to save or load images. */
export function archivePlatforms({ query, version }: Pick<ApiRequest, 'query' | 'version'>): Platform[] {
  if (version.minor >= SEVERAL_MINOR_MIN) return platformsQuery(query);
  const platform = platformQuery(query);
  return platform ? [platform] : [];
}

function platformOfJson(text: string): Platform {
  const parsed = maybeParseJson(text);
  const { os, architecture, variant } = isJsonObject(parsed) ? spelled(parsed) : {};
  const fields = [os ?? '', architecture ?? '', variant ?? ''];
  if (!isJsonObject(parsed) || !fields.every((field) => typeof field === 'string'))
    throw invalid(`failed to parse platform: expected a JSON object of strings, got ${text}`);
  const [system, processor, version = ''] = fields.map((field) => field.toLowerCase());
  if (!system || !processor) throw invalid('both OS and Architecture must be provided');
  return configPlatform({ os: system, architecture: processor, variant: version });
}
