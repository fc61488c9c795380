import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';

const read = (path: string): string => readFileSync(join(import.meta.dirname, '..', path), 'utf8');

test('SECURITY.md: each claim names a test, by words of its title', (t) => {
  const rows = read('SECURITY.md').match(/^\| (?!cannot \||--- \|).*$/gm) ?? [];
  t.not(rows.length, 0);
  for (const row of rows) {
    const links = [...row.matchAll(/\[([^\]]+)\]\((test\/[^)]+\.test\.ts)\)/g)];
    t.not(links.length, 0, row);
    for (const [, title = '', file = ''] of links) t.true(read(file).includes(title), `${file}: ${title}`);
  }
});
