import test from 'ava';
import { checkServiceLabels } from '#manager/control/service-labels.ts';
import type { LabelMap } from '#proto/types/specs.ts';

function check(labels: LabelMap): void {
  const task = { container: { image: 'web' } };
  checkServiceLabels({ name: 'web', labels, mode: { kind: 'replicated', replicas: 1 }, task });
}

test('reach labels: a port must be a number up to 65535 with a known protocol', (t) => {
  t.notThrows(() => check({ 'shoal.reach.node-ports': '5432, 8125/udp' }));
  for (const ports of ['0', '65536', '80/icmp', '80,', '80 }; flush ruleset'])
    t.throws(() => check({ 'shoal.reach.node-ports': ports }), { message: /expected 1 to 50 ports/ });
});

test("reach labels: a service in another's network namespace cannot have them", (t) => {
  const labels = { 'shoal.reach.metadata': 'true', 'shoal.join.service': 'vpn' };
  t.throws(() => check(labels), { message: /belongs on service vpn/ });
});
