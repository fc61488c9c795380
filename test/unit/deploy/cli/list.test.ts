import test from 'ava';
import { compareNames } from '#deploy/cli/list.ts';

test('lists: names are in alphabetical order, with numbers by their value and the services of a stack together', (t) => {
  const names = ['api', 'Mail', 'shop', 'shop_db', 'shop_web2', 'shop_web10', 'shop-test_db', 'shop2_db'];
  t.deepEqual(names.toReversed().sort(compareNames), names);
});
