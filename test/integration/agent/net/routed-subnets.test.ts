import { execFileSync } from 'node:child_process';
import test from 'ava';
import { foreignSubnets, routedSubnets } from '#agent/core/linux/net/routes.ts';
import { inNewNetworkNamespace } from '#agent/core/linux/sys.ts';

const SETUP = `link set lo up
link add lan up type bridge
link add own up group 77 type bridge
addr add 10.0.0.2/16 dev lan
addr add 10.7.0.2/32 dev lan
addr add 172.17.0.1/16 dev own
route add default dev lan
route add 0.0.0.0/1 dev lan
route add 128.0.0.0/1 dev lan
route add 10.9.0.0/24 dev lan table 52
route add blackhole 192.168.0.0/16
`;

test('routed subnets: come from all tables and addresses, without default routes and their halves', (t) => {
  const found = inNewNetworkNamespace(() => {
    execFileSync('ip', ['-batch', '-'], { input: SETUP });
    return [foreignSubnets(), routedSubnets()];
  });
  const foreign = ['10.0.0.0/16', '10.7.0.2/32', '10.9.0.0/24'];
  t.deepEqual(found, [foreign, [...foreign, '172.17.0.0/16']]);
});
