import { copyFileSync, mkdtempDisposableSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { runCommand } from '#deploy/local/lan.ts';
import { bootstrap } from '#test/support/debian/root-folder.ts';
import { ENTER, runToEnd } from '#test/support/systems/system.ts';
import { REPO } from '../../run/files.ts';

const AUTHORITIES = '/etc/ssl/certs/ca-certificates.crt';

test('npm start -- --once: ends with 0 in a clone on a Debian 13 that has only Node and npm', async (t) => {
  t.timeout(24 * 60_000);
  using folder = mkdtempDisposableSync('/var/lib/shoal/bare-');
  const root = join(folder.path, 'root');
  const bare = await bootstrap('trixie-npm', 'trixie', [
    '--variant=minbase',
    '--include=npm,ca-certificates',
  ]);
  await runCommand(['cp', '-a', bare, root]);
  await runCommand(['git', 'clone', '-q', '--depth=1', `file://${REPO}`, join(root, 'shoal')]);
  for (const file of ['/etc/resolv.conf', '/etc/hosts', AUTHORITIES]) copyFileSync(file, join(root, file));
  const run = async (before: readonly string[], script: string): Promise<string> => {
    const shell = [`NODE_EXTRA_CA_CERTS=${AUTHORITIES}`, 'sh', '-ec', `umount -l /mnt; cd /shoal; ${script}`];
    const { code, text } = await runToEnd([...before, ENTER, root, ...shell]);
    t.is(code, 0, text);
    return text;
  };

  // Only the steps that install get the machine's network, so that the cluster disturbs no other.
  const { start } = JSON.parse(readFileSync(join(REPO, 'package.json'), 'utf8')).scripts;
  t.regex(await run([], `npm exec -c '${start.replace(/ && [^&]*$/, '')}'`), /client: docker compose buildx/);
  t.regex(await run([], 'node_modules/.docker-client/usr/bin/docker --version'), /^Docker version/);
  t.log(await run([join(REPO, 'test/run/isolate'), '/var/lib/shoal'], 'npm start -- --once'));
  t.like(JSON.parse(readFileSync(join(root, 'tmp/shoal-demo.json'), 'utf8')), { ok: true });
});
