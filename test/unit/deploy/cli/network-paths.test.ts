import test from 'ava';
import { networkCommand } from '#deploy/cli/network/network.ts';
import { type PathFacts, servicePaths } from '#deploy/cli/network/service-paths.ts';

const FACTS: PathFacts = {
  service: {
    ID: 's1',
    Spec: { Name: 'web' },
    Endpoint: {
      Ports: [
        { Protocol: 'tcp', TargetPort: 80, PublishedPort: 8080, PublishMode: 'ingress' },
        { Protocol: 'tcp', TargetPort: 81, PublishMode: 'host' },
      ],
      VirtualIPs: [{ NetworkID: 'n1', Addr: '10.0.1.2/24' }],
    },
  },
  tasks: [10, 2, 1].map((slot) => ({
    ID: `t${slot}`,
    Slot: slot,
    NodeID: 'node1',
    Status: { State: slot === 1 ? 'failed' : 'running' },
    NetworksAttachments: [{ Network: { ID: 'n1' }, Addresses: [`10.0.1.1${slot}/24`] }],
  })),
  nodes: [{ ID: 'node1', Description: { Hostname: 'alpha' } }],
  networks: [{ Id: 'n1', Name: 'backend' }],
  answeredBy: 'beta',
  connections: [{ TaskID: 't2', Active: false, Connections: 3 }],
};

test('paths: published ports, virtual addresses, and the tasks that have not ended', (t) => {
  const { Ports, VirtualIPs, Endpoints } = servicePaths(FACTS);
  t.deepEqual(Ports, [{ Protocol: 'tcp', TargetPort: 80, PublishedPort: 8080, PublishMode: 'ingress' }]);
  t.deepEqual(VirtualIPs, [{ Network: 'backend', Addr: '10.0.1.2' }]);
  const common = { State: 'running', Node: 'alpha' };
  t.deepEqual(Endpoints, [
    { TaskID: 't2', Name: 'web.2', ...common, Addresses: ['10.0.1.12'], Active: false, Connections: 3 },
    { TaskID: 't10', Name: 'web.10', ...common, Addresses: ['10.0.1.110'] },
  ]);
});

test('network inspect: needs either networks or a service', async (t) => {
  for (const args of [[], ['backend', '--paths', 'web']])
    await t.throwsAsync(networkCommand().parseAsync(['inspect', ...args], { from: 'user' }), {
      message: /name either networks, or one service with --paths SERVICE/,
    });
});
