import test from 'ava';
import { labelsWithHold, ownDelayRisks, volumesAtRisk } from '#deploy/cli/upgrade/failover-hold.ts';
import { labelWarnings } from '#proto/types/settings/check.ts';

const DELAY = 'shoal.volume.on-node-loss.after';
const VOLUMES = [
  { Name: 'db', NodeID: 'a', OnNodeLoss: 'standby', Labels: {} },
  { Name: 'hasty', NodeID: 'a', OnNodeLoss: 'restore', Labels: { [DELAY]: '1m' } },
  { Name: 'waits', NodeID: 'a', OnNodeLoss: 'wait', Labels: { [DELAY]: '1m' } },
  { Name: 'elsewhere', NodeID: 'b', OnNodeLoss: 'standby', Labels: {} },
] as const;

test('only a daemon that does not announce its stop puts its replaceable volumes at risk', (t) => {
  const namesFor = (release: string) => volumesAtRisk({ id: 'a', release }, VOLUMES).map(({ Name }) => Name);
  t.deepEqual(namesFor('0.5.0'), ['db', 'hasty']);
  t.deepEqual(namesFor('0.6.0'), []);
});

test('a volume with a delay of its own is named as a risk', (t) => {
  t.deepEqual(
    ownDelayRisks([{ id: 'a', release: '0.5.0' }], VOLUMES).map(({ what }) => what),
    ['volume hasty loses its last writes if its node is down for 1m during the upgrade'],
  );
});

test('the end of a hold gives the former labels back, also after a second run', (t) => {
  for (const before of [{ team: 'shop' }, { [DELAY]: '5m' }, { [DELAY]: '720h' }] as Record<
    string,
    string
  >[]) {
    const held = labelsWithHold(before, true) ?? {};
    t.is(held[DELAY], '720h');
    t.deepEqual(labelWarnings('swarm', held), []);
    t.is(labelsWithHold(held, true), undefined);
    t.deepEqual(labelsWithHold(held, false), before);
    t.is(labelsWithHold(before, false), undefined);
  }
});

test('a delay that was set during the hold stays', (t) => {
  t.deepEqual(labelsWithHold({ ...labelsWithHold({}, true), [DELAY]: '2m' }, false), { [DELAY]: '2m' });
});
