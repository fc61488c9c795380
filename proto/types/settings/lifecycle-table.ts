import type { Setting } from './setting.ts';
import { oneOf } from './value-types.ts';

/* The settings by which tasks start, fail and end as the containers of Compose do. An older node ignores them. */

export const LIFECYCLE_SETTINGS = {
  lifecycle: {
    label: 'shoal.lifecycle',
    type: oneOf('swarm', 'compose'),
    help: 'With `compose`, a replica keeps its host name, and a health check does not stop a database at once. The default is the value of `shoal.names`.',
    since: '0.6.0',
  },
} as const satisfies Record<string, Setting>;
