import type { SecretOrConfigSpec } from '#proto/types/specs.ts';
import { REPLACES, REVOKED, VERSION_OF } from '../secret-versions.ts';
import { allowed, object, onlyOptions, owned } from './rules.ts';
import { labels } from './settings.ts';

export const SECRET_OR_CONFIG = object<SecretOrConfigSpec>({
  name: allowed,
  labels: labels({ [VERSION_OF]: owned('a secret or config'), [REVOKED]: allowed, [REPLACES]: allowed }),
  data: allowed,
  // A template reads only the variables, secrets and configs of the task that uses it.
  templating: object<NonNullable<SecretOrConfigSpec['templating']>>({
    name: allowed,
    options: onlyOptions(),
  }),
});
