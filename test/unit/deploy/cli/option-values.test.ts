import test from 'ava';
import { parseBytes, parseCpus, parseFields, parseFileMode } from '#deploy/cli/option-values.ts';
import { mountOf } from '#deploy/cli/service/options/mount.ts';
import { parseWords } from '#deploy/cli/service/options/values.ts';
import fc from '#test/support/fast-check.ts';

test('sizes and CPUs: units are powers of 1024; other texts are refused', (t) => {
  t.deepEqual(['5', '2k', '1.5M', '1g', '3MiB', '7b'].map(parseBytes), [
    5,
    2048,
    1_572_864,
    2 ** 30,
    3 << 20,
    7,
  ]);
  t.deepEqual(['0.5', '.25', '2'].map(parseCpus), [5e8, 2.5e8, 2e9]);
  for (const text of ['', 'm', '-1', '1x', '1,5g']) t.throws(() => parseBytes(text), undefined, text);
  t.throws(() => parseCpus('half'));
});

test('file modes: octal; other texts are refused', (t) => {
  t.deepEqual(['0400', '1777'].map(parseFileMode), [0o400, 0o1777]);
  for (const text of ['', '9', 'r--', '0x1']) t.throws(() => parseFileMode(text), undefined, text);
});

test('fields: quotes protect commas', (t) => {
  t.deepEqual(parseFields('a=1,"b=2,3",c'), [
    ['a', '1'],
    ['b', '2,3'],
    ['c', ''],
  ]);
});

const mounts: readonly (readonly [option: string, mount: object])[] = [
  ['source=data,target=/d', { Type: 'volume', Source: 'data', Target: '/d' }],
  [
    'type=image,src=data:1,dst=/d,image-subpath=www',
    { Type: 'image', Source: 'data:1', Target: '/d', ImageOptions: { Subpath: 'www' } },
  ],
  [
    'type=bind,src=/a,dst=/d,ro,bind-recursive=writable,bind-propagation=rslave',
    {
      Type: 'bind',
      Source: '/a',
      Target: '/d',
      ReadOnly: true,
      BindOptions: { ReadOnlyNonRecursive: true, Propagation: 'rslave' },
    },
  ],
  [
    'type=tmpfs,target=/t,tmpfs-size=1m,tmpfs-mode=1770',
    { Type: 'tmpfs', Target: '/t', TmpfsOptions: { SizeBytes: 1 << 20, Mode: 0o1770 } },
  ],
  [
    'dst=/d,volume-driver=local,volume-opt=type=nfs,"volume-opt=o=addr=a,rw"',
    {
      Type: 'volume',
      Target: '/d',
      VolumeOptions: { DriverConfig: { Name: 'local', Options: { type: 'nfs', o: 'addr=a,rw' } } },
    },
  ],
];

for (const [option, mount] of mounts)
  test(`--mount ${option}: becomes a mount of the Engine API`, (t) => t.deepEqual(mountOf(option), mount));

test('--mount: unknown keys and a missing target are refused', (t) => {
  t.throws(() => mountOf('target=/a,size=1'), { message: /unexpected key 'size'/ });
  t.throws(() => mountOf('source=a'), { message: /target is required/ });
  t.throws(() => mountOf('target=/a,bind-recursive=no'), { message: /must be "enabled", "disabled"/ });
});

test('words: any arguments come back from their quoted form', async (t) => {
  const quoted = (word: string): string => `"${word.replace(/["\\]/g, '\\$&')}"`;
  const word = fc.string({ unit: fc.constantFrom('a', ' ', '\n', '"', "'", '\\', '#') });
  await fc.assert(
    fc.property(fc.array(word), (words) => void t.deepEqual(parseWords(words.map(quoted).join(' ')), words)),
  );
});
