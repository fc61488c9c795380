import test from 'ava';
import { loadImages } from '#agent/core/image/archives/load.ts';
import { saveImages } from '#agent/core/image/archives/save.ts';
import { noProgress } from '#agent/core/image/progress.ts';
import { type Bench, buildOf, contextOf, openBench } from './support.ts';

const INSTRUCTIONS = ['FROM busybox', 'ENV A=1', 'COPY f /f', 'RUN cat /f > /g', 'LABEL end=1'];

function context(content: string, instructions = INSTRUCTIONS): Buffer {
  return contextOf(instructions.join('\n'), { f: content });
}

/** Copies images to another node. The intermediate images of their build stay behind. */
async function bring(from: Bench, to: Bench, ...names: readonly string[]): Promise<void> {
  await loadImages(to.store, saveImages(from.store, names), { progress: noProgress });
}

function cachedSteps(output: string): number {
  return output.match(/Using cache/g)?.length ?? 0;
}

test('cache-from: instructions of an image built elsewhere are reused', async (t) => {
  const [one, two] = [await openBench(t), await openBench(t)];
  const built = await buildOf(one, context('x'), { tags: ['app:1'] });
  await bring(one, two, 'busybox', 'app:1');
  const again = await buildOf(two, context('x'), { cacheFrom: ['nowhere:1', 'app:1'] });
  t.is(again.image.id, built.image.id);
  t.is(cachedSteps(again.out.said), 4);
});

test('cache-from: instructions before a changed one are reused, those after it run again', async (t) => {
  const [one, two] = [await openBench(t), await openBench(t)];
  await buildOf(one, context('x'), { tags: ['app:1'] });
  await bring(one, two, 'busybox', 'app:1');
  const changed = await buildOf(two, context('y'), { cacheFrom: ['app:1'] });
  t.is(cachedSteps(changed.out.said), 1);
  const longer = await buildOf(two, context('x', [...INSTRUCTIONS, 'RUN true']), { cacheFrom: ['app:1'] });
  t.is(cachedSteps(longer.out.said), 4);
  const next = await buildOf(two, context('x', [...INSTRUCTIONS, 'RUN true']));
  t.is(cachedSteps(next.out.said), 5, 'steps reused from another node are in the local cache');
});

test('cache-from: instructions built only on this node are not reused if images are named', async (t) => {
  const bench = await openBench(t);
  const first = await buildOf(bench, context('x'), { tags: ['app:1'] });
  await buildOf(bench, context('y'), { tags: ['other:1'] });
  const without = await buildOf(bench, context('x'), { cacheFrom: ['other:1'] });
  t.is(cachedSteps(without.out.said), 1, 'the ENV step is part of both images');
  t.not(without.image.id, first.image.id);
  const same = await buildOf(bench, context('x'), { cacheFrom: ['app:1'] });
  t.is(same.image.id, first.image.id);
});

test('cache-from: if none of the named images exists, no cached instruction is used', async (t) => {
  const bench = await openBench(t);
  await buildOf(bench, context('x'), { tags: ['app:1'] });
  const built = await buildOf(bench, context('x'), { cacheFrom: ['nowhere:1'] });
  t.is(cachedSteps(built.out.said), 0);
});

test('cache-from: an image with another base is ignored', async (t) => {
  const [one, two] = [await openBench(t), await openBench(t)];
  await buildOf(one, context('x'), { tags: ['app:1'] });
  await bring(one, two, 'app:1');
  const built = await buildOf(two, context('x'), { cacheFrom: ['app:1'] });
  t.is(cachedSteps(built.out.said), 0);
});

test('cache-from: a RUN is reused only with equal mounted files and an equal script', async (t) => {
  const bench = await openBench(t);
  const mounting = ['FROM busybox', 'RUN --mount=source=f,target=/f cat /f > /g'];
  const script = (content: string): string[] => [
    'FROM busybox',
    'RUN <<E',
    '#!/bin/sh',
    `echo ${content}`,
    'E',
  ];
  for (const contextWith of [(x: string) => context(x, mounting), (x: string) => context('', script(x))]) {
    await buildOf(bench, contextWith('1'), { tags: ['app:1'] });
    t.is(cachedSteps((await buildOf(bench, contextWith('1'), { cacheFrom: ['app:1'] })).out.said), 1);
    t.is(cachedSteps((await buildOf(bench, contextWith('2'), { cacheFrom: ['app:1'] })).out.said), 0);
  }
});

test('cache-from: an image of another platform with the same history is not the result', async (t) => {
  const bench = await openBench(t);
  const files = context('x', ['FROM scratch', 'COPY f /f']);
  await buildOf(bench, files, { tags: ['app:1'], platform: 'linux/s390x' });
  const { image } = await buildOf(bench, files, { cacheFrom: ['app:1'], platform: 'linux/riscv64' });
  t.is(image.config.architecture, 'riscv64');
});
