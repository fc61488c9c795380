import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { SHOAL_VERSION } from '#proto/types/version.ts';

const REPO = join(import.meta.dirname, '../../../..');

function textOf(name: string): string {
  return readFileSync(join(REPO, name), 'utf8');
}

test('version: package.json and the files and images named in the manual have that of the program', (t) => {
  t.is((JSON.parse(textOf('package.json')) as { version: string }).version, SHOAL_VERSION);
  const named = textOf('docs/start/install.md').matchAll(/shoald?[-_:](\d+\.\d+\.\d+)/g);
  const versions = new Set([...named].map(([, version]) => version));
  t.deepEqual(versions, new Set([SHOAL_VERSION]));
});
