import { ACCEPT_LABEL } from '../acceptance.ts';
import type { Setting } from './setting.ts';
import { BOOLEAN, duration, oneOf, orNever, SERVICE_NAMES, someOf } from './value-types.ts';

/* The settings by which tasks start, fail and end as the containers of Compose do. */

export const LIFECYCLE_SETTINGS = {
  lifecycle: {
    label: 'shoal.lifecycle',
    type: oneOf('swarm', 'compose'),
    help: 'With `compose`, a replica keeps its host name, and a health check does not stop a database at once. The default is the value of `shoal.names`.',
  },
  unhealthyMsMax: {
    label: 'shoal.health.replace-after',
    type: orNever(duration('0s', '168h', '5m')),
    help: 'A task is replaced when it has been unhealthy this long. The default is 5m if a service of `shoal deploy` writes to a volume, and otherwise 0s.',
  },
  qos: {
    label: 'shoal.qos',
    type: oneOf('auto', 'off'),
    fallback: 'auto',
    help: "With `off`, new tasks have Docker's OOM score of 0, except in a stack that expires.",
  },
  runsOnce: {
    label: 'shoal.run-once',
    type: BOOLEAN,
    fallback: 'false',
    help: 'A task that exits with 0 is done, whatever its restart policy.',
    modes: ['replicated', 'global'],
  },
  byRole: {
    label: 'shoal.by-role',
    type: someOf('restart', 'order'),
    help: "The service's [role](../concepts/lifecycle.md#roles) decides about restarts or the update order, if the service has no setting for them. `shoal deploy` sets this.",
    modes: ['replicated', 'global'],
  },
  restartWith: {
    label: 'shoal.restart-with',
    type: SERVICE_NAMES,
    help: 'The service restarts after `shoal restart`, `deploy` or `rollback` has replaced the containers of one of these dependencies.',
    needs: 'shoal.depends-on',
  },
  accepts: {
    label: ACCEPT_LABEL,
    type: someOf('second-writer', 'database-port'),
    help: 'These [dangers](../concepts/dangers.md) of the service stop no command.',
  },
  oneOffOverlaps: {
    label: 'shoal.one-off-overlaps',
    type: BOOLEAN,
    fallback: 'false',
    help: '`shoal run` sets this if its command writes to a volume beside other tasks. Neither then waits for the other.',
    modes: ['replicated-job'],
  },
} as const satisfies Record<string, Setting>;
