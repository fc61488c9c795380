import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { busyboxContext } from '#test/support/busybox-image.ts';
import { sshdArchive } from '#test/support/databases/archives.ts';
import { type E2eCluster, withCluster } from '#test/support/e2e/e2e-cluster.ts';
import { waitFor } from '#test/support/wait-for.ts';
import { dropArriving } from '../../chaos/links.ts';

/* The cluster is m1 and w1. The machines w2 and w3 replace it, and w4 is a storage server with OpenSSH. */

const COMPOSE = `services:
  db:
    build: .
    command: httpd -f -p 80 -h /data
    stop_signal: SIGKILL
    ports: ['8000:80']
    volumes: ['data:/data']
    deploy: { placement: { constraints: [node.role==worker] } }
volumes:
  data:
    labels:
      shoal.backup.exclude: cache
      shoal.backup.command: cp /data/orders /data/dump
      shoal.backup.restore-command: cat /version /data/dump >>/data/index.html; ls /data >/data/list
`;

/** Returns the repository, and writes the files `keys` and `password`. */
async function startStorage(cluster: E2eCluster): Promise<string> {
  const [{ address }, key] = [cluster.node('w4'), join(cluster.folder, 'key')];
  execFileSync('ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-f', key]);
  await cluster.docker('w4', 'import', await sshdArchive(), 'sshd');
  const script =
    'useradd -m -p "*" ann; mkdir -p ~ann/.ssh /run/sshd; echo "$KEY" >~ann/.ssh/authorized_keys; exec /usr/sbin/sshd -De';
  await cluster.docker(
    'w4',
    'run',
    '-d',
    '-p',
    '22:22',
    '-e',
    `KEY=${readFileSync(`${key}.pub`)}`,
    'sshd',
    'sh',
    '-c',
    script,
  );
  const hostKeys = await waitFor('the server answers', () =>
    execFileSync('ssh-keyscan', [address], { stdio: 'pipe' }),
  );
  writeFileSync(join(cluster.folder, 'keys'), `${readFileSync(key)}${hostKeys}`);
  writeFileSync(join(cluster.folder, 'password'), 'correct horse\n');
  return `sftp:ann@${address}:backups`;
}

async function deploy(cluster: E2eCluster, version: number): Promise<void> {
  const project = busyboxContext(
    join(cluster.folder, 'shop'),
    `ENV PATH=/bin\nRUN echo ${version} >/version\n`,
  );
  writeFileSync(join(project, 'compose.yaml'), COMPOSE);
  const { code, out, err } = await cluster.tryShoal('m1', ['deploy', '--yes'], {}, project);
  if (code !== 0) throw new Error(`${out}${err}`);
}

async function lastBackupOf(cluster: E2eCluster): Promise<string | undefined> {
  return /\((\w{8})\)/.exec(await cluster.shoal('m1', ['swarm', 'status']))?.[1];
}

async function removeNodes(cluster: E2eCluster, nodes: readonly string[]): Promise<void> {
  for (const node of nodes) {
    await cluster.docker(node, 'swarm', 'leave');
    await cluster.docker('m1', 'node', 'rm', '--force', node);
  }
}

test.serial(
  'the whole cluster is lost: two commands bring back services, built images and data from an SFTP server',
  async (t) => {
    t.timeout(10 * 60_000);
    await withCluster(t, { managers: 1, workers: 4 }, async (cluster) => {
      await removeNodes(cluster, ['w2', 'w3', 'w4']);
      const repository = await startStorage(cluster);
      const access = ['keys', 'password'].map((name) => `--${name}-file=${join(cluster.folder, name)}`);
      await deploy(cluster, 1);
      await cluster.docker(
        'w1',
        'exec',
        await cluster.docker('w1', 'ps', '-q'),
        'sh',
        '-c',
        'echo 503 >/data/orders; touch /data/cache',
      );
      t.log(await cluster.shoal('m1', ['backup', 'enable', repository, ...access]));
      t.log(await cluster.shoal('m1', ['backup', 'verify']));
      // No command backs this image up: the managers' backup follows the deployment.
      const before = await lastBackupOf(cluster);
      await deploy(cluster, 2);
      await waitFor(
        'the managers have a new backup',
        async () => (await lastBackupOf(cluster)) !== before,
        180_000,
      );

      await using gone = new AsyncDisposableStack();
      for (const node of ['m1', 'w1']) {
        await cluster.kill(node);
        gone.use(await dropArriving(cluster.node(node), ''));
      }
      const { address } = cluster.node('w2');
      t.log(
        await cluster.shoal('w2', [
          'swarm',
          'restore',
          '--production',
          '--repository',
          repository,
          ...access,
          '--advertise-addr',
          address,
        ]),
      );
      const token = await cluster.docker('w2', 'swarm', 'join-token', '-q', 'worker');
      await cluster.docker('w3', 'swarm', 'join', '--token', token, `${address}:2377`);
      t.log(await cluster.shoal('w2', ['volume', 'restore', '--lost']));

      const read = async (path: string): Promise<string> =>
        (await fetch(`http://${address}:8000/${path}`)).text();
      t.is(
        await waitFor('the site answers', () => read('')),
        '2\n503\n',
        'the newest image has run the restore command once',
      );
      t.is(await read('list'), 'dump\nindex.html\nlist\norders\n');
    });
  },
);
