import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { busyboxContext } from '#test/support/busybox-image.ts';
import { withSharedNode } from '#test/support/e2e/shared-cluster.ts';
import { trackAll } from '#test/support/git.ts';

const COMPOSE = `
name: till
services:
  web:
    build: .
    command: [sleep, "999"]
    init: true
    secrets: [pay, sentry]
    volumes: ["./site:/site:ro"]
    deploy: {update_config: {monitor: 1s}}
secrets: {pay: {file: pay.private}, sentry: {file: sentry.private}}
`;
const OVERRIDE = 'secrets: {pay: {file: test.private}}\nx-shoal-shared-secrets: [sentry]\n';

test.serial('preview: its code reads tracked files and shared secrets, and nothing else of production', (t) =>
  withSharedNode(t, async (cluster) => {
    const folder = busyboxContext(join(cluster.folder, 'till'), 'COPY site /built\n');
    mkdirSync(join(folder, 'site'));
    const files = {
      ...{ 'compose.yaml': COMPOSE, '.gitignore': '*.private', 'site/page': 'page\n' },
      ...{ 'site/export.private': 'customers\n', 'pay.private': 'live\n' },
      ...{ 'sentry.private': 'sentry\n', 'test.private': 'test\n' },
    };
    for (const [name, text] of Object.entries(files)) writeFileSync(join(folder, name), text);
    trackAll(folder);
    const deploy = (...options: string[]) =>
      cluster.tryShoal('m1', ['deploy', '--yes', ...options], {}, folder);
    const readBy = async (stack: string): Promise<string[]> => {
      const [id = ''] = await cluster.lines('m1', 'ps', '-q', '--filter', `name=${stack}_web`);
      return await cluster.lines('m1', 'exec', id, 'sh', '-c', 'cat /run/secrets/* /site/* /built/*');
    };
    t.like(await deploy(), { code: 0 });
    t.deepEqual(await readBy('till'), ['live', 'sentry', 'customers', 'page', 'customers', 'page']);

    const refused = await deploy('--preview', 'x');
    t.regex(refused.err + refused.out, /secrets\.pay: .*compose\.preview\.yaml.*x-shoal-shared-secrets/);
    t.deepEqual(await cluster.lines('m1', 'secret', 'ls', '-q', '--filter', 'name=till-x'), []);

    writeFileSync(join(folder, 'compose.preview.yaml'), OVERRIDE);
    const allowed = await deploy('--preview', 'x');
    t.is(allowed.code, 0, allowed.err);
    t.deepEqual(await readBy('till-x'), ['test', 'sentry', 'page', 'page']);
  }),
);
