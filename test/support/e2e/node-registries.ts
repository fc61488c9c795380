import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { copyFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { namespaceOf, runCommand } from '#deploy/local/lan.ts';
import { bcrypt } from '../../integration/agent/core/registry/registry-process.ts';
import { waitFor } from '../wait-for.ts';
import type { E2eCluster } from './e2e-cluster.ts';

/* A private docker-registry for the nodes of a test, with the user `ci`. */

export const REGISTRY = '127.0.0.1:5077';

export function inNode(cluster: E2eCluster, node: string): [string, ...string[]] {
  return ['nsenter', `--net=/run/netns/${namespaceOf(cluster.name, node)}`];
}

/** Serves one storage on the loopback address of each node. */
export async function startRegistries(
  { folder }: E2eCluster,
  entries: readonly [string, ...string[]][],
): Promise<AsyncDisposable> {
  await using stack = new AsyncDisposableStack();
  const config = join(folder, 'registry.yml');
  const storage = { filesystem: { rootdirectory: join(folder, 'registry') } };
  const auth = { htpasswd: { realm: 'test', path: join(folder, 'users') } };
  writeFileSync(config, JSON.stringify({ version: '0.1', storage, auth, http: { addr: REGISTRY } }));
  for (const [program, ...args] of entries) {
    const child = spawn(
      program,
      [...args, 'setpriv', '--pdeathsig', 'KILL', 'docker-registry', 'serve', config],
      { stdio: 'ignore' },
    );
    const ended = once(child, 'exit');
    stack.defer(async () => {
      child.kill('SIGKILL');
      await ended;
    });
    await waitFor('the registry answers', () =>
      runCommand([program, ...args, 'curl', '-sS', `http://${REGISTRY}/v2/`]),
    );
  }
  return stack.move();
}

export function setPassword({ folder }: E2eCluster, password: string): void {
  writeFileSync(join(folder, 'users'), `ci:${bcrypt(password)}\n`);
}

/** Pushes `app:TAG`, which has the files /busybox and /version, with the password `first`. */
export async function push(cluster: E2eCluster, tag: string, version = tag): Promise<void> {
  const { folder } = cluster;
  copyFileSync('/bin/busybox', join(folder, 'busybox'));
  writeFileSync(join(folder, 'version'), version);
  const archive = join(folder, `${tag}.tar`);
  await runCommand(['tar', '-C', folder, '-cf', archive, 'busybox', 'version']);
  const copy = [
    'skopeo',
    '--insecure-policy',
    'copy',
    '-q',
    '--dest-tls-verify=false',
    '--dest-creds=ci:first',
  ];
  await runCommand([
    ...inNode(cluster, 'm1'),
    ...copy,
    `tarball:${archive}`,
    `docker://${REGISTRY}/app:${tag}`,
  ]);
}
