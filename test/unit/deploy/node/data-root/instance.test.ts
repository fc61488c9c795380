import test from 'ava';
import { instanceOf, takeDataRoot } from '#deploy/node/data-root/instance.ts';

test('instances: all nodes of the largest local cluster get their own, and only a collision changes a data root', (t) => {
  const wanted = Array.from({ length: 252 }, (_, index) => `/var/lib/shoal/local/local/w${index + 1}`);
  const taken = new Set<string>();
  const dataRoots = wanted.map((path) => takeDataRoot(path, taken));
  t.is(new Set(dataRoots.map(instanceOf)).size, wanted.length);
  t.deepEqual(
    dataRoots.filter((path) => !wanted.includes(path)),
    ['/var/lib/shoal/local/local/w141-2'],
  );
});
