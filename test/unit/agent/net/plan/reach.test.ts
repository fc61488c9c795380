import test from 'ava';
import { planContextOf } from '#agent/net/plan/context.ts';
import { instanceNames } from '#agent/net/plan/names.ts';
import { nodeTables } from '#agent/net/plan/node.ts';

/* The real addresses of metadata services appear only in the text of the rules. */

const FACTS = {
  names: instanceNames(''),
  netnsDir: '',
  ownNetns: '',
  resolverPort: 53,
  addresses: [],
  lanMtu: 0,
};

function refusedIn(table = ''): string[] {
  return /daddr \{ (.*) \} ip6? saddr != @with_metadata jump unless_dns/.exec(table)?.[1]?.split(', ') ?? [];
}

test('metadata: the rules of a node outside any cluster name the addresses of the common clouds', (t) => {
  const { base, base6 } = nodeTables(planContextOf(FACTS, undefined, [], undefined, true));
  for (const address of [
    '169.254.169.254',
    '169.254.170.2',
    '168.63.129.16',
    '100.100.100.200',
    '169.254.42.42',
  ])
    t.true(refusedIn(base).includes(address), address);
  for (const address of ['fd00:ec2::254', 'fd20:ce::254', 'fd00:42::42', 'fd00:a9fe:a9fe::1'])
    t.true(refusedIn(base6).includes(address), address);
});
