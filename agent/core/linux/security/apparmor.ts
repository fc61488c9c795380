import { refused } from '#proto/base/errors.ts';
import { maybeReadText } from '../files/maybe-read.ts';

const ENABLED = '/sys/module/apparmor/parameters/enabled';
const LOADED = '/sys/kernel/security/apparmor/profiles';
/**
 * The profile that Docker loads itself. Shoal does not load it, so a container that names it may run without a
 * profile.
 */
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
