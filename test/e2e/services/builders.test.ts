import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { withSharedManagers } from '#test/support/e2e/shared-cluster.ts';

/* The variants, and `--build-on`, are in test/release/builds. */

const COMPOSE = `
services:
  web:
    build: { dockerfile_inline: "FROM scratch\\nCOPY compose.yaml /" }
    command: [none]
    deploy: { replicas: 0 }
`;

test.serial('shoal deploy: builds on the manager that has the label, through another one', async (t) => {
  await withSharedManagers(t, async (cluster) => {
    const file = join(cluster.folder, 'built/compose.yaml');
    mkdirSync(join(file, '..'));
    writeFileSync(file, COMPOSE);
    await cluster.docker('m1', 'node', 'update', '--label-add=shoal.builder=true', 'm2');
    const out = await cluster.shoal('m1', ['deploy', '-f', file, '--observe=0s']);
    t.regex(out, /^Building built on m2: it has the label shoal\.builder=true\n.*succeeded/s);
    t.is(await cluster.docker('m2', 'images', '--format={{.Tag}}', 'built-web:latest'), 'latest');
  });
});
