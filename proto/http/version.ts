import { invalid } from '../base/errors.ts';
import { API_MINOR_MAX, API_MINOR_MIN } from '../types/version.ts';
import type { ApiVersion } from './types.ts';

const PREFIX = /^\/v(\d+)\.(\d+)(\/.*)$/;

/**
 * Splits the version prefix from a path: `/v1.44/info` becomes `/info` and 1.44. INVALID_ARGUMENT for unsupported
 * versions.
 */
export function splitVersion(path: string): { path: string; version: ApiVersion } {
  const match = PREFIX.exec(path);
  if (!match) return { path, version: { major: 1, minor: API_MINOR_MAX } };
  const [, major, minor, rest] = match;
  const version = { major: Number(major), minor: Number(minor) };
  const clientText = `client version ${major}.${minor}`;
  if (version.major < 1 || (version.major === 1 && version.minor < API_MINOR_MIN))
    throw invalid(
      `${clientText} is too old. Minimum supported API version is 1.${API_MINOR_MIN}, please upgrade your client to a newer version`,
    );
  if (version.major > 1 || version.minor > API_MINOR_MAX)
    throw invalid(`${clientText} is too new. Maximum supported API version is 1.${API_MINOR_MAX}`);
  return { path: rest as string, version };
}

const COMPOSE_1 = /^docker-compose\/1\./;
/** Newest API version whose responses docker-compose 1.x can read. */
const COMPOSE_1_MINOR_MAX = 44;

/**
 * Returns the API version for the response. docker-compose 1.x requests the newest version of the engine but reads
 * fields that were removed after API 1.44: without `ContainerConfig` of images it cannot recreate a container, and
 * without short ids in `Aliases` it reconnects containers each time.
 */
export function answeredVersion(requested: ApiVersion, userAgent = ''): ApiVersion {
  return COMPOSE_1.test(userAgent)
    ? { ...requested, minor: Math.min(requested.minor, COMPOSE_1_MINOR_MAX) }
    : requested;
}
