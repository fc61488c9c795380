import { invalid } from '#proto/base/errors.ts';
import { DEFAULT_CAPABILITIES } from '#proto/types/container-rules.ts';
import type { HostConfig } from '../containers/container-types.ts';
import { CAPABILITIES } from '../linux/security/capability-names.ts';

const ALL = CAPABILITIES.map((name) => `CAP_${name}`);

/**
 * Returns the capabilities that a container requests, whether or not this machine has them. Throws INVALID_ARGUMENT
 * for an unknown one.
 */
export function requestedCapabilities(hostConfig: HostConfig): string[] {
  const added = normalized('CapAdd', hostConfig.CapAdd ?? []);
  const dropped = normalized('CapDrop', hostConfig.CapDrop ?? []);
  if (hostConfig.Privileged) return ALL;
  if (added.includes('ALL')) return ALL.filter((name) => !dropped.includes(name));
  const base = dropped.includes('ALL') ? [] : DEFAULT_CAPABILITIES.filter((name) => !dropped.includes(name));
  return [...new Set([...base, ...added])];
}

/** Converts capability names to the form `ALL` or `CAP_NET_ADMIN`. */
function normalized(field: string, names: readonly string[]): string[] {
  return names.map((name) => {
    const upper = name.toUpperCase();
    if (upper === 'ALL' || upper === 'CAP_ALL') return 'ALL';
    const full = upper.startsWith('CAP_') ? upper : `CAP_${upper}`;
    if (ALL.includes(full)) return full;
    throw invalid(`invalid ${field}: unknown capability: "${full}"`);
  });
}
