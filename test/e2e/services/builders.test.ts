import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { withSharedManagers } from '#test/support/e2e/shared-cluster.ts';
import { buildWebImage } from '#test/support/e2e/web-image.ts';

/* The variants are in test/release/builds. */

const COMPOSE = `
services:
  web:
    build: { dockerfile_inline: "FROM web:1\\nCOPY text /text" }
    deploy: { replicas: 0 }
`;

test.serial('shoal deploy: builds on the labelled manager, and sends it only new layers', async (t) => {
  await withSharedManagers(t, async (cluster) => {
    await buildWebImage(cluster, 'm1', '1');
    const folder = join(cluster.folder, 'built');
    mkdirSync(folder);
    writeFileSync(join(folder, 'compose.yaml'), COMPOSE);
    const deploy = (text: string, ...args: string[]): Promise<string> => {
      writeFileSync(join(folder, 'text'), text);
      return cluster.shoal('m1', ['deploy', '-f', join(folder, 'compose.yaml'), '--observe=0s', ...args]);
    };
    await cluster.docker('m1', 'node', 'update', '--label-add=shoal.builder=true', 'm2');
    t.regex(await deploy('one'), /^Building built on m2: it has the label shoal\.builder=true\n.*succeeded/s);
    t.is(await cluster.docker('m2', 'run', '--rm', '--network=none', 'built-web', 'cat', '/text'), 'one');

    const out = await deploy('two', `--build-on=unix://${cluster.node('w1').socket}`);
    t.regex(out, /Images go to m2: it has the layers of the last build\n.*sent 1 of \d layers.*succeeded/s);
    t.is(await cluster.docker('m2', 'run', '--rm', '--network=none', 'built-web', 'cat', '/text'), 'two');
  });
});
