import test from 'ava';
import type { ContainerSpec } from '#agent/core/containers/record.ts';
import { type ClusterNetworkRequest, NO_ATTACHABLE_NETWORKS } from '#agent/core/engine.ts';
import { endpointOn, requestedAddresses, resolveEndpoints } from '#agent/core/networks/endpoints.ts';
import type { NetworkRecord } from '#agent/core/networks/network-record.ts';
import { ShoalError } from '#proto/base/errors.ts';

function networks(...known: { id: string; name: string; ofCluster?: true }[]) {
  return {
    find(idOrName: string): NetworkRecord {
      const found = known.find(({ id, name }) => id === idOrName || name === idOrName);
      if (found) return found as NetworkRecord;
      throw new ShoalError('NOT_FOUND', `network ${idOrName} not found`);
    },
  };
}

test("endpoints: keyed by the network's name, even if requested by id", (t) => {
  const there = networks({ id: 'id1', name: 'net' });
  t.deepEqual(endpointOn('id1', null, there), ['net', { networkId: 'id1', config: null }]);
});

test("endpoints: only tasks join the node's instance of a cluster network", (t) => {
  const there = networks({ id: 'id1', name: 'lan', ofCluster: true });
  t.deepEqual(endpointOn('lan', null, there, true), ['lan', { networkId: 'id1', config: null }]);
  t.deepEqual(endpointOn('lan', null, there), ['lan', { networkId: '', config: null }]);
});

/** Resolves the endpoints of a starting container; `requests` gets the requests to the cluster. */
function resolve(
  endpoints: ContainerSpec['endpoints'],
  known: ReturnType<typeof networks>,
  requests: ClusterNetworkRequest[] = [],
) {
  const spec = { id: 'c'.repeat(64), name: 'shell', config: { Image: '', Hostname: 'host' }, endpoints };
  return resolveEndpoints(spec, known, async (request) => {
    requests.push(request);
    if (request.network !== 'back') return await NO_ATTACHABLE_NETWORKS.attach(request);
    return { networkId: 'net1', networkName: 'back', address: '10.0.1.9', aliases: request.aliases };
  });
}

test('endpoints: a network can be created after the container and before its start', async (t) => {
  const config = { Aliases: ['a'] };
  const endpoints = Object.fromEntries([endpointOn('later', config, networks())]);
  await t.throwsAsync(resolve(endpoints, networks()), { message: 'network later not found' });
  const resolved = await resolve(endpoints, networks({ id: 'id2', name: 'later' }));
  t.deepEqual(resolved.endpoints, { later: { networkId: 'id2', config } });
});

test('endpoints: a container starts on a network that replaced another of the same name', async (t) => {
  const endpoints = { net: { networkId: 'old', config: null } };
  const { endpoints: resolved } = await resolve(endpoints, networks({ id: 'new', name: 'net' }));
  t.deepEqual(resolved, { net: { networkId: 'new', config: null } });
});

test('endpoints: the cluster is asked for networks that the machine does not have', async (t) => {
  const config = { Aliases: ['db'], IPAMConfig: { IPv4Address: '10.0.1.9' } };
  const requests: ClusterNetworkRequest[] = [];
  const endpoints = { net: { networkId: 'id1', config: null }, back: { networkId: '', config } };
  const resolved = await resolve(endpoints, networks({ id: 'id1', name: 'net' }), requests);
  t.deepEqual(resolved.endpoints, { ...endpoints, back: { networkId: 'net1', config, ofCluster: true } });
  t.deepEqual(
    resolved.attachments.map(({ address }) => address),
    ['10.0.1.9'],
  );
  t.deepEqual(requests, [
    {
      network: 'back',
      containerId: 'c'.repeat(64),
      names: ['shell', 'c'.repeat(12), 'host'],
      aliases: ['db'],
      address: '10.0.1.9',
    },
  ]);
});

test('endpoints: errors other than a missing network are thrown', (t) => {
  const ambiguous = {
    find: (): NetworkRecord => {
      throw new ShoalError('INVALID_ARGUMENT', 'network a is ambiguous (2 matches found on name)');
    },
  };
  t.throws(() => endpointOn('a', null, ambiguous), { message: /ambiguous/ });
});

test('requested addresses: an IPv6 address has no effect on a network with an IPv6 subnet but without IPv6', (t) => {
  const config = { IPAMConfig: { IPv4Address: '10.1.0.5', IPv6Address: 'fd00::5' } };
  const ipamConfigs = [{ Subnet: 'fd00::/64' }];
  const ipv6 = { subnet: 'fd00::/64', gateway: 'fd00::1' };
  t.deepEqual(requestedAddresses({ ipamConfigs }, config), { address: '10.1.0.5' });
  for (const network of [{}, { ipamConfigs, ipv6 }])
    t.deepEqual(requestedAddresses(network, config), { address: '10.1.0.5', address6: 'fd00::5' });
  t.deepEqual(requestedAddresses({}, null), {});
});
