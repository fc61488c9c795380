import { LOOPBACK_PORTS } from './loopback-ports.ts';
import { REACH_SETTINGS } from './reach-table.ts';
import type { Setting } from './setting.ts';
import { oneOf } from './value-types.ts';

/*
 * The settings by which names and ports mean what they mean in Compose.
 */

export const NETWORK_SETTINGS = {
  nameRules: {
    label: 'shoal.names',
    type: oneOf('swarm', 'compose'),
    fallback: 'swarm',
    help: "With `compose`, which `shoal deploy` sets, the service's names also lead to tasks that are starting.",
  },
  loopbackPorts: {
    label: 'shoal.ports.loopback',
    type: LOOPBACK_PORTS,
    help: 'These ports are published at loopback addresses of the nodes, where no other machine reaches them.',
  },
  ...REACH_SETTINGS,
} as const satisfies Record<string, Setting>;
