import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { refused } from '#proto/base/errors.ts';
import { findProgram } from '#proto/base/find-program.ts';
import { maybeReadText } from '../files/maybe-read.ts';
import { runProgram } from '../processes/program.ts';
import { DEFAULT_PROFILE, profileText } from './default-profile.ts';

const ENABLED = '/sys/module/apparmor/parameters/enabled';
const LOADED = '/sys/kernel/security/apparmor/profiles';
/** The profile that Docker loads itself. Without the setting default-apparmor, a container that names it may get none. */
const DOCKER_DEFAULT = 'docker-default';

/** Returns true if AppArmor is enabled in the kernel. */
export function hasAppArmor(): boolean {
  return maybeReadText(ENABLED)?.startsWith('Y') ?? false;
}

/**
 * Returns the AppArmor profile to apply; undefined for `docker-default` if it is not loaded. Throws
 * FAILED_PRECONDITION if any other profile is not loaded. `list` has a line `NAME (MODE)` for each loaded profile;
 * without it, crun checks the profile.
 */
export function applicableProfile(profile: string, list = maybeReadText(LOADED)): string | undefined {
  const isLoaded = list?.split('\n').some((line) => line.replace(/ \(\w+\)$/, '') === profile) ?? true;
  if (isLoaded) return profile;
  if (profile === DOCKER_DEFAULT) return undefined;
  throw refused(
    `AppArmor profile ${profile} is not loaded on this machine: load it with apparmor_parser -r FILE`,
  );
}

let loading: Promise<void> | undefined;

/** Loads the default profile once per daemon, which also replaces that of an earlier release. Throws FAILED_PRECONDITION. */
export function loadDefaultProfile(folder: string): Promise<void> {
  const isLoaded = isDefaultLoaded() ?? true;
  loading = (isLoaded ? loading : undefined)?.catch(() => load(folder)) ?? load(folder);
  return loading;
}

/** Replaces a default profile that an earlier daemon has loaded. Running containers get the new rules at once. */
export async function refreshDefaultProfile(folder: string): Promise<void> {
  if (isDefaultLoaded()) await loadDefaultProfile(folder);
}

/** Undefined if the kernel's list cannot be read. */
function isDefaultLoaded(): boolean | undefined {
  return maybeReadText(LOADED)?.includes(`${DEFAULT_PROFILE} (`);
}

async function load(folder: string): Promise<void> {
  const file = join(folder, 'apparmor-profile');
  writeFileSync(file, profileText(existsSync('/etc/apparmor.d/abi/3.0')));
  const parser = findProgram('apparmor_parser');
  const { code, stderr } = parser
    ? await runProgram(parser, ['--replace', '--skip-cache', file])
    : { code: 1, stderr: 'apparmor_parser is missing' };
  if (code !== 0)
    throw refused(
      `cannot load the AppArmor profile ${DEFAULT_PROFILE} (${stderr.trim()}): install the package apparmor, or turn the setting default-apparmor off`,
    );
}
