import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { programFiles } from '#deploy/node/client/program-files.ts';

const REPO = join(import.meta.dirname, '../../../..');

test('program files: include every file that one of them loads on demand', (t) => {
  const files = new Set(programFiles(REPO));
  const loaded = [...files].flatMap((file) =>
    (readFileSync(join(REPO, file), 'utf8').match(/(?<=\bimport\(\s*')[.#][^']+/g) ?? []).map((path) =>
      path.startsWith('#') ? path.slice(1) : join(file, '..', path),
    ),
  );
  t.true(loaded.includes('proto/gen/openapi.json'));
  t.deepEqual(
    loaded.filter((file) => !files.has(file)),
    [],
  );
});
