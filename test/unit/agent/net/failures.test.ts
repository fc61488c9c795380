import test from 'ava';
import { causeOf } from '#agent/net/kernel/failures.ts';
import { NODE_NAMESPACE } from '#agent/net/plan/fragment.ts';
import { addLink } from '#agent/net/plan/items.ts';
import type { Link } from '#agent/net/plan/network-command.ts';

test('a blocked mesh device is named before the failures that follow from it', (t) => {
  const route = { namespace: NODE_NAMESPACE, causes: ['network:a'], message: 'Invalid prefsrc' };
  const blocked = addLink({ name: 'mesh', driver: { kind: 'bridge' } }).object as Link;
  const mesh = {
    namespace: NODE_NAMESPACE,
    causes: ['mesh'],
    message: 'cannot create the device mesh',
    blocked,
  };
  t.is(causeOf(route, [mesh, route]), 'cannot create the device mesh (then: Invalid prefsrc)');
  t.is(causeOf(route, [{ ...mesh, causes: ['local:b'] }, route]), 'Invalid prefsrc');
});
