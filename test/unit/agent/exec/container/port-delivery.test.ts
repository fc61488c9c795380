import test from 'ava';
import { PortDelivery } from '#agent/exec/container/port-delivery.ts';
import { VirtualClock } from '#test/support/virtual-clock.ts';

test('port delivery: reaches ports that open late or are added, and then reads no sockets', async (t) => {
  const [clock, ended] = [new VirtualClock(), new AbortController()];
  const reached: string[] = [];
  const delivery = new PortDelivery([{ protocol: 'tcp', targetPort: 80 }], {
    clock,
    containers: { summary: () => ({ state: { Running: true, Pid: 1 } }) as never },
    network: {
      async reachListeners(_id, _pid, ports) {
        if (isOpen) reached.push(ports.map(({ targetPort }) => targetPort).join());
        return isOpen;
      },
    },
  });
  let isOpen = false;
  const watching = delivery.watch('id', ended.signal);
  await clock.advance(120_000);
  isOpen = true;
  for (const targetPort of [80, 81, 81]) {
    delivery.add([{ protocol: 'tcp', targetPort }]);
    await clock.advance(60_000);
  }
  ended.abort();
  await watching;
  t.deepEqual(reached, ['80', '80,81']);
});
