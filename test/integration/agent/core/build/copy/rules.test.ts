import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { NO_SOURCES } from '#agent/core/build/build-sources.ts';
import { solve } from '#agent/core/build/builder.ts';
import { BuildFolders } from '#agent/core/build/folders.ts';
import { InstructionResults } from '#agent/core/build/instruction-results.ts';
import { UNSEEN_INSTRUCTION } from '#agent/core/build/report.ts';
import type { StoredImage } from '#agent/core/image/image-table.ts';
import { TarReader } from '#agent/core/image/tar/reader.ts';
import { itemsOf } from '#agent/core/image/tree/tree-reader.ts';
import { TreeWriter } from '#agent/core/image/tree/tree-writer.ts';
import { ShoalError } from '#proto/base/errors.ts';
import { type Item, tarOf, temporaryFolder } from '../../image/support.ts';
import { type Bench, buildOf, DEFAULTS, leftovers, openBench } from '../support.ts';
import { BUILDKIT, CLASSIC, CONTEXT, type CopyCase, describe } from './cases.ts';

const REPORT = {
  planned: () => undefined,
  begin: () => Promise.resolve(UNSEEN_INSTRUCTION),
  warning: () => Promise.resolve(),
};

function folderOf(t: ExecutionContext, items: readonly Item[]): string {
  const root = join(temporaryFolder(t), 'context');
  mkdirSync(root);
  using writer = new TreeWriter({ root, whiteouts: false });
  new TarReader(writer).write(tarOf(...items));
  return root;
}

async function filesOf({ store }: Bench, image: StoredImage | undefined): Promise<string> {
  using folders = new BuildFolders(store, 'described');
  const root = folders.mount(await folders.lowersOf(image));
  return describe(itemsOf(root, { whiteouts: false }).map(({ entry }) => entry));
}

async function solved(bench: Bench, context: string, instructions: string): Promise<string> {
  using results = new InstructionResults(bench.modules.cache);
  const sources = { ...NO_SOURCES, context: () => Promise.resolve(context) };
  const { signal } = new AbortController();
  const request = {
    text: `FROM scratch\n${instructions}\n`,
    options: DEFAULTS,
    sources,
    report: REPORT,
    signal,
    results,
  };
  return await filesOf(bench, await solve(request, bench.modules));
}

async function checkEach(
  t: ExecutionContext,
  cases: readonly CopyCase[],
  run: (instructions: string) => Promise<string>,
): Promise<void> {
  for (const [instructions, expected] of cases) {
    if (typeof expected === 'string') t.is(await run(instructions), expected, instructions);
    else {
      const error = await t.throwsAsync(
        run(instructions),
        { instanceOf: ShoalError, message: expected },
        instructions,
      );
      t.not(error.code, 'INTERNAL', instructions);
    }
  }
}

test('COPY and ADD give the files and errors of BuildKit', async (t) => {
  const bench = await openBench(t);
  const context = folderOf(t, CONTEXT);
  await checkEach(t, BUILDKIT, (instructions) => solved(bench, context, instructions));
  t.deepEqual(leftovers(bench), []);
});

test('COPY and ADD give the files and errors of the classic builder', async (t) => {
  const bench = await openBench(t);
  await checkEach(t, CLASSIC, async (instructions) => {
    const context = tarOf({ name: 'Dockerfile', content: `FROM scratch\n${instructions}\n` }, ...CONTEXT);
    return await filesOf(bench, (await buildOf(bench, context)).image);
  });
});

test('names that are not UTF-8: wildcards, links and ADD reach these files', async (t) => {
  const bench = await openBench(t);
  const context = folderOf(t, [
    { name: 'caf\xe9/\xfc.tar', content: tarOf({ name: 'packed' }) },
    { name: 'link', type: 'symlink', linkName: 'caf\xe9' },
  ]);
  const files = await solved(bench, context, 'COPY . /\nADD caf?/*.tar /link/\nCOPY link/* /o/');
  t.is(files.replaceAll('\ufffd', '?'), 'caf?/ caf?/packed caf?/?.tar link->caf? o/ o/?.tar');
});
