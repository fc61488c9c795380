import test from 'ava';
import type { NetworkRecord, NetworkRequest } from '#agent/core/networks/network-record.ts';
import { keepGatewayNetwork } from '#deploy/node/swarm/swarm-services.ts';

test('docker_gwbridge: created once on a node of a swarm, and kept until the node leaves', (t) => {
  const created: NetworkRequest[] = [];
  const reserved = new Set<string>();
  const networks = {
    list: () => created as unknown as NetworkRecord[],
    createRecord: (request: NetworkRequest) => void created.push(request),
    reserve: (name: string) => {
      reserved.add(name);
      return { [Symbol.dispose]: () => void reserved.delete(name) };
    },
  };
  keepGatewayNetwork(networks)[Symbol.dispose]();
  const kept = keepGatewayNetwork(networks);
  t.deepEqual(
    created.map(({ name, driver }) => [name, driver]),
    [['docker_gwbridge', 'bridge']],
  );
  t.true(reserved.has('docker_gwbridge'));
  kept[Symbol.dispose]();
  t.is(reserved.size, 0);
});
