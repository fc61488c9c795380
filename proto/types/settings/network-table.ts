import { LOOPBACK_PORTS } from './loopback-ports.ts';
import { REACH_SETTINGS } from './reach-table.ts';
import { ALLOWED_CLIENTS, ALLOWED_SERVERS } from './rule-entries.ts';
import type { Setting } from './setting.ts';
import { BOOLEAN, oneOf } from './value-types.ts';

export const RULE_SETTINGS = {
  allowFrom: {
    label: 'shoal.network.allow-from',
    type: ALLOWED_CLIENTS,
    help: 'Only these clients may connect to the tasks, also at published ports. Routes and checks are not affected.',
  },
  allowTo: {
    label: 'shoal.network.allow-to',
    type: ALLOWED_SERVERS,
    help: 'The tasks may connect only to these servers. DNS is not affected.',
  },
  enforcesRules: {
    label: 'shoal.network.enforce',
    type: BOOLEAN,
    fallback: 'true',
    help: "With `false`, connections that the service's `allow-from` or `allow-to` would refuse are only recorded. Without either label, all are recorded.",
  },
} as const satisfies Record<string, Setting>;

export const NETWORK_SETTINGS = {
  ...RULE_SETTINGS,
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
