import type { Finding } from '../../cli/findings/finding.ts';
import type { RouteFacts } from './mesh-range.ts';

const DEFAULT_BRIDGE = 'shoal0';

/** Returns an error if another device, such as Docker's bridge, has the subnet of the default bridge. */
export function checkBridgeSubnet(routes: readonly RouteFacts[]): Finding[] {
  const own = routes.filter(({ device, to }) => device === DEFAULT_BRIDGE && !to.endsWith('/32'));
  const rival = routes.find(
    ({ device, to }) => device !== DEFAULT_BRIDGE && own.some((each) => each.to === to),
  );
  if (rival === undefined) return [];
  return [
    {
      level: 'error',
      what: `${rival.device} and ${DEFAULT_BRIDGE} both have ${rival.to}: containers on one of them reach nothing`,
      advice:
        'set "bip" in /etc/shoal/daemon.json to a free range, such as 172.30.0.1/16, and restart the daemon and those containers',
    },
  ];
}
