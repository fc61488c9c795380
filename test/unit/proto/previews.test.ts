import test from 'ava';
import { isPreviewHost, previewHostOf, previewStackOf } from '#proto/types/previews.ts';
import { checkStackName } from '#proto/types/stacks.ts';
import fc from '#test/support/fast-check.ts';

const DNS_LABEL = /^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$/;

test('previews: similar and hostile names of branches give distinct stacks that are labels of DNS', async (t) => {
  const names = [
    'Feat/x',
    'feat/x',
    'feat-x',
    'feat--x',
    '-x',
    'x',
    '$(x)',
    'ü',
    'a'.repeat(200),
    `${'a'.repeat(199)}b`,
  ];
  const stacks = names.map((name) => previewStackOf({ name, of: 'shop' }));
  t.is(new Set(stacks).size, names.length);
  t.deepEqual(stacks.slice(0, 3), ['shop-feat-x-f1kcm04h', 'shop-feat-x-t3uc4b30', 'shop-feat-x']);
  const holds = fc.property(
    fc.string({ unit: 'binary', minLength: 1, maxLength: 300 }),
    fc.domain(),
    (name, part) => {
      const stack = previewStackOf({ name, of: 'My_Shop' });
      checkStackName(stack);
      const host = previewHostOf(stack, 'preview.test', part);
      return (
        DNS_LABEL.test(stack) &&
        DNS_LABEL.test(host.split('.')[0] ?? '') &&
        isPreviewHost(host, stack, 'preview.test')
      );
    },
  );
  await t.notThrowsAsync(fc.assert(holds));
});
