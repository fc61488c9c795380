import { LOOPBACK_PORTS } from './loopback-ports.ts';
import { REACH_SETTINGS } from './reach-table.ts';
import type { Setting } from './setting.ts';
import { oneOf } from './value-types.ts';

/*
 * The settings by which names and ports mean what they mean in Compose. An older node ignores them, which opens no port. Their
 * names are outside `shoal.network.*`, where an older manager would refuse every change of the service.
 */

export const NETWORK_SETTINGS = {
  nameRules: {
    label: 'shoal.names',
    type: oneOf('swarm', 'compose'),
    fallback: 'swarm',
    help: "With `compose`, which `shoal deploy` sets, the service's names also lead to tasks that are starting.",
    since: '0.5.0',
  },
  loopbackPorts: {
    label: 'shoal.ports.loopback',
    type: LOOPBACK_PORTS,
    help: 'These ports are published at loopback addresses of the nodes, where no other machine reaches them.',
    since: '0.5.0',
  },
  ...REACH_SETTINGS,
} as const satisfies Record<string, Setting>;
