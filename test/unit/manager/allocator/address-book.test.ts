import test from 'ava';
import { AddressPool } from '#manager/allocator/address-book.ts';
import type { AddressUsage } from '#manager/orchestrator/controller.ts';
import { subnetOf } from '#proto/base/ip.ts';
import type { Network } from '#proto/types/objects.ts';

test('address pool: a full network is searched once, and again for a reservation or a returned address', (t) => {
  const subnet = subnetOf('10.0.0.0/24');
  let reads = 0;
  const counted = {
    isHeld: (address: number) => {
      reads += 1;
      return address !== subnet.first + 9;
    },
    wasHeld: () => true,
  } as Partial<AddressUsage> as AddressUsage;
  const sources = { fill: () => undefined, reservations: () => new Map([['owner', '10.0.0.9/24']]) };
  const pool = new AddressPool({} as Network, subnet, sources, counted);
  for (let slot = 0; slot < 100; slot++) t.is(pool.take(`web ${slot}`), undefined);
  t.is(reads, 2 * 254);
  t.is(pool.take('owner'), '10.0.0.9/24');
  t.is(pool.take('web 0'), undefined);
  pool.giveBack('10.0.0.9/24');
  t.is(pool.take('web 0'), '10.0.0.9/24');
});
