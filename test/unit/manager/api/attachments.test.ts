import test from 'ava';
import { attachmentService } from '#manager/api/attachments.ts';
import type { Change } from '#manager/store/changes.ts';
import type { AttachRequest } from '#proto/gen/shoal.ts';
import type { CallInfo } from '#proto/rpc/types.ts';
import type { ClusterId, NetworkId, NodeId } from '#proto/types/ids.ts';
import { ApiLab, node } from './lab.ts';

function callBy(nodeId: string): CallInfo {
  const peer = { nodeId: nodeId as NodeId, role: 'worker', clusterId: 'c' as ClusterId } as const;
  return { peer, peerAddr: 'w1:1', signal: new AbortController().signal };
}

function request(network: string, address = ''): AttachRequest {
  return { network, containerId: 'c1', names: ['shell'], address, followedVolume: '' };
}

function network(name: string, attachable: boolean): Change {
  const ipam = [{ subnet: '10.7.0.0/24', gateway: '10.7.0.1' }];
  return {
    kind: 'putNetwork',
    network: { id: `net-${name}` as NetworkId, spec: { name, attachable }, ipam },
  };
}

/** A manager whose allocator gives each new attachment the address `chosen`, or deletes it without one. */
async function lab(chosen?: string): Promise<ApiLab> {
  const opened = await ApiLab.open();
  await opened.write(node('w1'), node('w2'), network('back', true), network('closed', false));
  opened.opened.store.subscribe(({ events }) => {
    for (const event of events) {
      if (event.table !== 'attachment' || event.row === undefined || event.row.address !== undefined)
        continue;
      const { id } = event.row;
      void opened.write(
        chosen === undefined
          ? { kind: 'delete', table: 'attachment', id }
          : { kind: 'allocateAttachment', attachmentId: id, address: chosen },
      );
    }
  });
  return opened;
}

test('attach: returns the allocated address, the same for a repeated request', async (t) => {
  await using manager = await lab('10.7.0.9/24');
  const service = attachmentService(manager.modules);
  const expected = { networkId: 'net-back', networkName: 'back', address: '10.7.0.9/24' };
  t.deepEqual(await service.attach(request('back'), callBy('w1')), expected);
  t.deepEqual(await service.attach(request('net-b'), callBy('w1')), expected);
  t.is(manager.view.attachments.size, 1);
});

test("attach: refused with Docker's message for a network that is missing or not attachable", async (t) => {
  await using manager = await lab('10.7.0.9/24');
  const service = attachmentService(manager.modules);
  await t.throwsAsync(service.attach(request('gone'), callBy('w1')), { message: 'network gone not found' });
  await t.throwsAsync(service.attach(request('closed'), callBy('w1')), {
    message:
      'Could not attach to network closed: rpc error: code = PermissionDenied desc = network closed not manually attachable',
  });
  t.is(manager.view.attachments.size, 0);
});

test('attach: an address outside of the subnet or in use is refused', async (t) => {
  await using manager = await lab();
  const service = attachmentService(manager.modules);
  await t.throwsAsync(service.attach(request('back', '10.8.0.1'), callBy('w1')), {
    message: 'no configured subnet contains IP address 10.8.0.1',
  });
  await t.throwsAsync(service.attach(request('back', '10.7.0.2'), callBy('w1')), {
    message: 'Address already in use',
  });
  await t.throwsAsync(service.attach(request('back'), callBy('w1')), { message: /has no free address/ });
  t.is(manager.view.attachments.size, 0);
});

test('detach: a node deletes only its own attachments', async (t) => {
  await using manager = await lab('10.7.0.9/24');
  const service = attachmentService(manager.modules);
  await service.attach(request('back'), callBy('w1'));
  await t.throwsAsync(service.attach(request('back'), callBy('w2')), { message: /belongs to another node/ });
  const ids = ['c1/net-back', 'c1/gone'];
  await service.detach({ ids }, callBy('w2'));
  t.is(manager.view.attachments.size, 1);
  await service.detach({ ids }, callBy('w1'));
  t.is(manager.view.attachments.size, 0);
});

test('find: returns attachable networks only', async (t) => {
  await using manager = await lab();
  const service = attachmentService(manager.modules);
  const { network: found } = await service.find({ network: 'back' }, callBy('w1'));
  t.like(found, { id: 'net-back', name: 'back', subnet: '10.7.0.0/24', attachable: true });
  for (const name of ['closed', 'gone'])
    await t.throwsAsync(service.find({ network: name }, callBy('w1')), {
      message: `network ${name} not found`,
    });
});

test('network with an attached container: cannot be removed, and is not pruned', async (t) => {
  await using manager = await lab('10.7.0.9/24');
  await attachmentService(manager.modules).attach(request('back'), callBy('w1'));
  const { status, body } = await manager.call('DELETE', '/networks/back');
  t.is(status, 400);
  t.deepEqual(body, { message: 'network back (net-back) is in use by container shell' });
  t.deepEqual((await manager.call('POST', '/networks/prune')).body, { NetworksDeleted: ['closed'] });
});

test('attach: a node that follows no database on a closed network is refused', async (t) => {
  await using manager = await lab('10.7.0.9/24');
  const follower = { ...request('closed'), followedVolume: 'db' };
  await t.throwsAsync(attachmentService(manager.modules).attach(follower, callBy('w1')), {
    message: 'node w1 does not follow a database of volume db on network closed',
  });
  t.is(manager.view.attachments.size, 0);
});
