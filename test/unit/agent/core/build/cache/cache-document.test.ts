import test from 'ava';
import {
  type CacheDocument,
  cacheDocumentOf,
  instructionsIn,
  layersOfImage,
} from '#agent/core/build/cache/cache-document.ts';
import type { PortableInstruction } from '#agent/core/image/portable-instruction.ts';

const layer = (digit: string): PortableInstruction['layers'][number] => ({
  digest: `sha256:${digit.repeat(64)}`,
  mediaType: 'application/vnd.oci.image.layer.v1.tar+gzip',
  size: 10,
});
const instruction = (key: string, ...layers: readonly string[]): PortableInstruction => ({
  key: key.repeat(64),
  config: JSON.stringify({ key }),
  layers: layers.map(layer),
});
const INSTRUCTIONS = [
  instruction('a', '1', '2'),
  instruction('b'),
  instruction('c', '1', '2', '3'),
  instruction('d', '1', '4'),
];

test('cache document: instructions are the same after writing and reading', (t) => {
  const document = JSON.parse(JSON.stringify(cacheDocumentOf(INSTRUCTIONS))) as CacheDocument;
  t.deepEqual(instructionsIn(document), INSTRUCTIONS);
  t.is(document.layers.length, 4, 'common layers are listed once');
});

test('cache inside an image: its layers are those of the manifest', (t) => {
  const instructions = [instruction('a', '1'), instruction('b', '1', '2')];
  const { records } = cacheDocumentOf(instructions);
  t.deepEqual(
    instructionsIn({ records, layers: layersOfImage([layer('1'), layer('2'), layer('3')]) }),
    instructions,
  );
});

test('cache of BuildKit: has no instructions that Shoal can use', (t) => {
  const record = { digest: layer('1').digest, layers: [{ layer: 0 }] };
  t.is(instructionsIn({ layers: [], records: [record] }), undefined);
  t.is(instructionsIn({ layers: [], records: [] }), undefined);
});

test('damaged cache document: refused with the reason', (t) => {
  const { layers, records } = cacheDocumentOf(INSTRUCTIONS);
  const [first, ...more] = records;
  const wrong: readonly [CacheDocument, RegExp][] = [
    [
      { layers, records: [{ ...first, 'shoal.configs': 'x' } as CacheDocument['records'][number]] },
      /configs/,
    ],
    [{ layers: layers.slice(1), records }, /layer/],
    [{ layers: layers.map((each) => ({ ...each, parent: 3 })), records }, /layer \d is invalid/],
    [{ layers, records: [...records, ...more] }, /record 4 is incomplete/],
    [{ layers } as unknown as CacheDocument, /records are missing/],
  ];
  for (const [document, message] of wrong) t.throws(() => instructionsIn(document), { message });
});
