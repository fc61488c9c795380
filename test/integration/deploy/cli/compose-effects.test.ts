import { chmodSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { withCluster } from '#test/support/e2e/e2e-cluster.ts';
import { buildWebImage } from '#test/support/e2e/web-image.ts';
import { writeProject } from './compose-project.ts';

const COMPOSE = `
services:
  web:
    image: web:1
    container_name: front
    read_only: true
    entrypoint: []
    command: [/bin/sh, /serve.sh]
    environment: {FORMAT: "{{ .Name }}"}
    extra_hosts: ["node:host-gateway"]
    secrets: [{source: blank, x-shoal-environment: BLANK}]
    volumes: ["./site:/www:ro", "./run.sh:/run.sh:ro", "./empty:/empty:ro"]
  bridged: {image: "web:1", network_mode: bridge, ports: ["8080:80"]}
  alone: {image: "web:1", network_mode: none}
secrets: {blank: {environment: BLANK}}
`;

const CHECK = `#!/bin/sh
ls /www
wget -qO- http://front/sub/page.html
wc -c </empty
echo "$FORMAT [\${BLANK-unset}]"
grep -c '^[0-9.]*[[:space:]]node' /etc/hosts
`;

test('compose: tasks see relative binds, aliases and variables as they would on one machine', async (t) => {
  const files = {
    'compose.yaml': COMPOSE,
    '.env': 'BLANK=\n',
    'site/sub/page.html': 'page\n',
    'run.sh': CHECK,
    empty: '',
  };
  const folder = writeProject(t, files);
  chmodSync(join(folder, 'run.sh'), 0o755);
  await withCluster(t, { managers: 1, workers: 0 }, async (cluster) => {
    await buildWebImage(cluster, 'm1', '1');
    await cluster.shoal('m1', ['deploy', '--observe', '0s', '-f', join(folder, 'compose.yaml')]);
    const exec = async (service: string, ...command: string[]): Promise<string[]> =>
      cluster.lines(
        'm1',
        'exec',
        await cluster.docker('m1', 'ps', '-qf', `name=shop_${service}`),
        ...command,
      );
    t.deepEqual(await exec('web', '/run.sh'), ['sub', 'page', '0', '{{ .Name }} []', '1']);
    t.notRegex((await exec('alone', 'cat', '/proc/net/dev')).join(), /eth\d/);
    t.regex(await cluster.ask('m1', 8080), /version 1/);
  });
});
