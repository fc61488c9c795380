import { execFileSync } from 'node:child_process';
import test from 'ava';
import { hrefOf, matchedName, parseAddress } from '#deploy/console/model/address.ts';
import { bytesText, commandLine, relativeText } from '#deploy/console/model/format.ts';
import { search } from '#deploy/console/model/search.ts';
import { commandWords } from '#deploy/console/model/service/words.ts';
import fc from '#test/support/fast-check.ts';

test('address: names and parameters with any characters are read as they were written', async (t) => {
  const text = fc.string({ minLength: 1, unit: 'grapheme' });
  await fc.assert(
    fc.property(text, text, (name, q) => {
      const address = parseAddress(hrefOf(['services', name], { q, tab: undefined, since: '' }));
      t.deepEqual(address, { segments: ['services', name], query: { q } });
      t.is(matchedName('services/:name', address), name);
      t.is(matchedName('services', address), undefined);
    }),
  );
});

test('address: any text is an address, and an empty one is the overview', async (t) => {
  await fc.assert(fc.property(fc.string(), (text) => void parseAddress(`#/%${text}`)));
  for (const hash of ['', '#', '#/', '#/?q=a']) t.is(matchedName('', parseAddress(hash)), '');
});

test('commandLine: a shell reads the same words', (t) => {
  const words = ['A=b c', "it's", '$HOME', '`id`', '', '*', '~', 'a\nb', '#', 'web:1.2@sha256'];
  const line = commandLine(['printf', '%s|', ...words]);
  t.is(execFileSync('sh', ['-c', line]).toString(), `${words.join('|')}|`);
  t.is(commandLine(['shoal', 'service', 'scale', 'web=3']), 'shoal service scale web=3');
});

test('commandWords: quotes hold a word together, and any text is split or refused', async (t) => {
  t.deepEqual(commandWords(` sh -c "echo 'a  b' \\"$X\\"" a\\ b ''`), [
    'sh',
    '-c',
    `echo 'a  b' "$X"`,
    'a b',
    '',
  ]);
  for (const open of ['"a', `a 'b`, 'a\\']) t.is(commandWords(open), undefined);
  const text = fc.string({ unit: fc.constantFrom(...`a '"\\$\n`) });
  await fc.assert(
    fc.property(fc.array(text), (words) => void t.deepEqual(commandWords(commandLine(words)), words)),
  );
  await fc.assert(fc.property(text, (line) => void commandWords(line)));
});

test('format: sizes and times have their largest unit', (t) => {
  t.deepEqual([0, 1_023, 2 ** 28, 1.5 * 2 ** 30].map(bytesText), ['0 B', '1,023 B', '256 MiB', '1.5 GiB']);
  const texts = [2_000, -59_000, -60_000, 7_200_000, -3 * 86_400_000].map((ms) => relativeText(ms, 0));
  t.deepEqual(texts, ['now', '59 s ago', '1 min ago', 'in 2 h', '3 d ago']);
});

test('search: an equal name is first, then beginnings; a word can name the kind', (t) => {
  const entries = ['service old_shop', 'service shop_web', 'stack shop', 'node w1'].map((text) => {
    const [kind = '', name = ''] = text.split(' ');
    return { kind, name, href: '' };
  });
  const names = (text: string): string[] => search(entries, text).map(({ name }) => name);
  t.deepEqual(names(' Shop'), ['shop', 'shop_web', 'old_shop']);
  t.deepEqual(names('stack shop'), ['shop']);
});
