import { invalid, ShoalError } from '#proto/base/errors.ts';
import type { BuildOptions } from '../../core/build/build.ts';
import { buildHostConfig } from '../../core/build/container-settings.ts';
import type { HostConfig } from '../../core/containers/container-types.ts';
import { FLAG, ON } from '../exporters/image-options.ts';
import type { FrontendOptions } from './frontend.ts';

/**
 * Converts the options of BuildKit's Dockerfile frontend to build options. As in BuildKit, unknown ones are ignored.
 * `local-sessionid:NAME` has no effect: it names a second session with a folder that the build's own session serves, too.
 */
export function buildOptionsOf(given: FrontendOptions, auths: BuildOptions['auths']): BuildOptions {
  refuseUnsupported(given);
  const { target, platform } = given;
  const hostname = given['build-arg:BUILDKIT_SANDBOX_HOSTNAME'] || given['hostname'];
  const cacheNamespace = given['build-arg:BUILDKIT_CACHE_MOUNT_NS'];
  return {
    tags: [],
    buildArgs: new Map(Object.entries(withPrefix(given, 'build-arg:'))),
    labels: withPrefix(given, 'label:'),
    // An empty list means all stages.
    noCache: given['no-cache'] ? listOf(given['no-cache'].toLowerCase()) : given['no-cache'] === '',
    cacheFrom: [],
    pull: given['image-resolve-mode'] === 'pull',
    remove: true,
    forceRemove: true,
    network: networkOf(given['force-network-mode']),
    host: hostConfigOf(given),
    auths,
    ...(target && { target }),
    ...(platform && { platform }),
    ...(hostname && { hostname }),
    ...(cacheNamespace && { cacheNamespace }),
  };
}

/** `sandbox` is BuildKit's name for the default network. */
function networkOf(mode: string | undefined): string {
  return !mode || mode === 'sandbox' ? 'default' : mode;
}

const RESOLVE_MODES = ['', 'default', 'pull', 'local'];

function refuseUnsupported(given: FrontendOptions): void {
  const attests = { ...withPrefix(given, 'attest:'), ...withPrefix(given, 'build-arg:BUILDKIT_ATTEST_') };
  for (const [name, value] of Object.entries(attests))
    if (!/(^|,)disabled=true(,|$)/.test(value)) throw notImplemented('attestations', name.toLowerCase());
  const mode = given['image-resolve-mode'] ?? '';
  if (!RESOLVE_MODES.includes(mode))
    throw invalid(`invalid image-resolve-mode: ${mode}: expected default, pull or local`);
}

/** True if the result is an index: for several platforms, or for one if the client asks with `multi-platform`. */
export function wantsIndex(given: FrontendOptions, platforms: number): boolean {
  const value = given['build-arg:BUILDKIT_MULTI_PLATFORM'] || given['multi-platform'];
  if (!value) return platforms > 1;
  if (!FLAG.test(value)) throw invalid(`invalid boolean value for multi-platform: ${value}`);
  if (!ON.test(value) && platforms > 1)
    throw invalid('conflicting config: returning multiple target platforms is not allowed');
  return ON.test(value);
}

function notImplemented(wish: string, value: string): ShoalError {
  return new ShoalError('NOT_IMPLEMENTED', `${wish} (${value}): not implemented by this daemon`);
}

/** Returns the options whose names start with `prefix`, with the prefix removed from the names. */
export function withPrefix(given: FrontendOptions, prefix: string): Record<string, string> {
  const found = Object.entries(given).filter(([name]) => name.startsWith(prefix));
  return Object.fromEntries(found.map(([name, value]) => [name.slice(prefix.length), value]));
}

/** Maps option names of the classic API to BuildKit's, where they differ. */
const RENAMED: Readonly<Record<string, string>> = { shmsize: 'shm-size', cgroupparent: 'cgroup-parent' };

function hostConfigOf(given: FrontendOptions): Partial<HostConfig> {
  const nameOf = (name: string): string => RENAMED[name] ?? name;
  return buildHostConfig({
    number: (name) => numberOf(nameOf(name), given[nameOf(name)]),
    text: (name) => given[nameOf(name)] ?? '',
    extraHosts: listOf(given['add-hosts']).map((entry) => entry.replace('=', ':')),
    ulimits: listOf(given['ulimit']).map(ulimitOf),
  });
}

function listOf(text = ''): string[] {
  return text.split(',').filter((entry) => entry !== '');
}

function numberOf(name: string, text = ''): number {
  const value = Number(text);
  if (Number.isSafeInteger(value)) return value;
  throw invalid(`build option ${name}: expected a whole number, got ${JSON.stringify(text)}`);
}

/** Parses `nofile=1024:2048`. The hard limit defaults to the soft limit. */
function ulimitOf(text: string): NonNullable<HostConfig['Ulimits']>[number] {
  const [name = '', limits = ''] = text.split('=');
  const [soft = '', hard = soft] = limits.split(':');
  return { Name: name, Soft: numberOf('ulimit', soft), Hard: numberOf('ulimit', hard) };
}
