import { closeSync, mkdtempSync, openSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'ava';
import { ListWriter, readList } from '#agent/volumes/transfer/helper/blocks.ts';
import fc from '#test/support/fast-check.ts';

const folder = mkdtempSync(join(tmpdir(), 'shoal-test-lists-'));
const file = join(folder, 'list');
test.after.always(() => rmSync(folder, { recursive: true }));

function withFile<T>(flags: 'r' | 'w', use: (fd: number) => T): T {
  const fd = openSync(file, flags);
  try {
    return use(fd);
  } finally {
    closeSync(fd);
  }
}

function written(names: readonly string[]): Buffer {
  withFile('w', (fd) => {
    const list = new ListWriter<string>(fd);
    for (const name of names) list.add(name);
    list.end();
  });
  return readFileSync(file);
}

const name = fc.uint8Array().map((bytes) => Buffer.from(bytes).toString('latin1'));
const names = fc.array(name, { maxLength: 600, size: 'max' });
const RUNS = { numRuns: 30 };

test.serial('list: keeps any bytes of names, and leaves what follows it unread', async (t) => {
  const property = fc.property(names, (list) => {
    writeFileSync(file, Buffer.concat([written(list), Buffer.from('rsync')]));
    const read = withFile('r', (fd) => [[...readList(fd)], readFileSync(fd, 'latin1')]);
    t.deepEqual(read, [list, 'rsync']);
  });
  await fc.assert(property, RUNS);
});

test.serial('list: one that is cut off anywhere is never taken for a shorter one', async (t) => {
  const property = fc.property(names, fc.nat(), (list, cut) => {
    const bytes = written(list);
    writeFileSync(file, bytes.subarray(0, cut % bytes.length));
    t.throws(() => withFile('r', (fd) => [...readList(fd)]));
  });
  await fc.assert(property, RUNS);
});
