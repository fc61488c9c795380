import { isIpv4, parseAddress6 } from '../../base/ip.ts';
import { ALL_PORTS } from '../reach.ts';
import type { Setting } from './setting.ts';
import { BOOLEAN, type ValueType } from './value-types.ts';

/*
 * The settings that let containers reach more (../reach.ts). Their names are outside `shoal.network.*`, so that they can be set
 * before an upgrade.
 */

const ITEMS_MAX = 50;
const PORT_MAX = 65_535;

/** Returns a port as `5432/tcp`, or ALL_PORTS; undefined for any other text. */
export function parseNodePort(text: string): string | undefined {
  if (text === ALL_PORTS) return text;
  const [, port, protocol = 'tcp'] = /^([1-9]\d{0,4})(?:\/(tcp|udp|sctp))?$/.exec(text) ?? [];
  return Number(port) <= PORT_MAX ? `${port}/${protocol}` : undefined;
}

function listOf(expected: string, parse: (text: string) => string | undefined): ValueType<readonly string[]> {
  return {
    expected: `1 to ${ITEMS_MAX} ${expected}`,
    parse(text) {
      const items = text.split(',');
      const values = items.flatMap((item) => parse(item.trim()) ?? []);
      return values.length === items.length && items.length <= ITEMS_MAX ? values : undefined;
    },
  };
}

export const REACH_SETTINGS = {
  reachesMetadata: {
    label: 'shoal.reach.metadata',
    type: BOOLEAN,
    fallback: 'false',
    help: "The tasks may connect to the cloud's metadata service, and so get the node's credentials. Also a label of standalone containers.",
  },
  reachedNodePorts: {
    label: 'shoal.reach.node-ports',
    type: listOf(`ports separated by commas, such as 5432,8125/udp, or ${ALL_PORTS}`, parseNodePort),
    help: 'In a preview or a trial cluster, the tasks may connect to these ports of the nodes. Other tasks reach all.',
  },
} as const satisfies Record<string, Setting>;

export const SWARM_REACH_SETTINGS = {
  metadataAddresses: {
    label: 'shoal.metadata-addresses',
    type: listOf('IP addresses separated by commas', (text) =>
      isIpv4(text) || parseAddress6(text) !== undefined ? text : undefined,
    ),
    help: 'Containers are kept from these addresses as from the metadata services of the common clouds.',
  },
  isTrialOpen: {
    label: 'shoal.trial.open',
    type: BOOLEAN,
    fallback: 'false',
    help: 'The tasks of this trial cluster may connect to the outside. A new trial starts without the label.',
  },
} as const satisfies Record<string, Setting>;
