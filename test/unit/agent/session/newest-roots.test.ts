import test from 'ava';
import { NewestRoots } from '#agent/session/open.ts';

const ISSUED = { certificate: 'certificate', key: 'key', roots: 'old' };

test('roots: a manager names new ones while a certificate is issued, the node keeps the new ones', async (t) => {
  const roots = new NewestRoots();
  roots.learn('old');
  const answer = Promise.withResolvers<typeof ISSUED>();
  const issued = roots.with(() => answer.promise);
  roots.learn('old and new');
  answer.resolve(ISSUED);
  t.deepEqual(await issued, { ...ISSUED, roots: 'old and new' });
});

test('roots: a manager named none since the request, those of the answer count', async (t) => {
  const roots = new NewestRoots();
  roots.learn('older');
  t.deepEqual(await roots.with(() => Promise.resolve(ISSUED)), ISSUED);
});
