import test from 'ava';
import { apiPage } from '#deploy/package/manual/api-page.ts';

test('page of the Engine API: each request is supported, or refused with a reason', (t) => {
  const page = apiPage();
  // The tables before this one have the actions and Shoal's own requests.
  const rows = page
    .slice(page.indexOf('## Containers'))
    .split('\n')
    .filter((line) => line.startsWith('| `'));
  t.is(rows.length, 107);
  t.deepEqual(
    rows.filter((row) => !/\| (yes|no: .+) \|$/.test(row)),
    [],
  );
  t.true(rows.some((row) => /`GET \/services`.*\| yes \|$/.test(row)));
  t.true(rows.some((row) => /`POST \/plugins\/pull`.*\| no: plugins are not implemented \|$/.test(row)));
});
