import { execFile } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import test from 'ava';
import type { E2eCluster } from '#test/support/e2e/e2e-cluster.ts';
import { withSharedNode } from '#test/support/e2e/shared-cluster.ts';
import { buildWebImage } from '#test/support/e2e/web-image.ts';

/*
 * Ansible's collection `community.docker`. Before it changes anything, it compares what the API returns with what the playbook
 * asks for, field by field.
 */

const SERVICE = {
  name: 'web',
  image: 'web:1',
  resolve_image: false,
  replicas: 2,
  command: ['httpd', '-f', '-p', '80', '-h', '/www'],
  env: { A: '1', B: 'x y' },
  labels: { team: 'a' },
  container_labels: { c: 'd' },
  configs: [{ config_name: 'settings', filename: '/etc/settings', mode: '0440' }],
  secrets: [{ secret_name: 'key', filename: 'key', uid: '0', gid: '0', mode: '0400' }],
  networks: [{ name: 'front', aliases: ['site'] }],
  publish: [
    { published_port: 8080, target_port: 80, protocol: 'tcp', mode: 'ingress' },
    { published_port: 8081, target_port: 81, protocol: 'udp', mode: 'ingress' },
  ],
  placement: { constraints: ['node.role == manager'], preferences: [{ spread: 'node.labels.zone' }] },
  limits: { cpus: 0.5, memory: '64M' },
  reservations: { cpus: 0.1, memory: '16M' },
  logging: { driver: 'json-file', options: { 'max-size': '1m' } },
  restart_config: { condition: 'any', delay: '5s', max_attempts: 0, window: '10s' },
  update_config: {
    parallelism: 2,
    delay: '1s',
    failure_action: 'rollback',
    monitor: '1s',
    order: 'start-first',
  },
  rollback_config: {
    parallelism: 1,
    delay: '1s',
    failure_action: 'pause',
    monitor: '1s',
    order: 'stop-first',
  },
  mounts: [
    { source: 'data', target: '/data', type: 'volume' },
    { target: '/scratch', type: 'tmpfs', tmpfs_size: '1M', tmpfs_mode: '1777' },
    { source: '/etc/hostname', target: '/name', type: 'bind', readonly: true },
  ],
  hosts: { 'db.example': '10.1.2.3' },
  healthcheck: { test: ['CMD', 'true'], interval: '10s', timeout: '5s', retries: 3, start_period: '5s' },
  stop_signal: 'SIGTERM',
  stop_grace_period: '3s',
  user: '0',
  working_dir: '/',
  init: true,
  dns_search: ['example.com'],
  read_only: true,
  cap_add: ['NET_ADMIN'],
};

const CONTAINER = {
  name: 'single',
  image: 'web:1',
  pull: false,
  command: ['sleep', '1000'],
  env: { A: '1' },
  ports: ['8077:80'],
  networks: [{ name: 'back', ipv4_address: '172.31.9.9', aliases: ['other'] }],
  volumes: ['data:/data'],
  memory: '64M',
  restart_policy: 'unless-stopped',
  labels: { a: 'b' },
  ulimits: ['nofile:1024:2048'],
};

const TASKS: readonly (readonly [module: string, settings: object])[] = [
  ['docker_network', { name: 'front', driver: 'overlay', ipam_config: [{ subnet: '10.77.0.0/24' }] }],
  ['docker_network', { name: 'back', ipam_config: [{ subnet: '172.31.9.0/24', gateway: '172.31.9.1' }] }],
  ['docker_volume', { name: 'data', labels: { x: '1' } }],
  ['docker_config', { name: 'settings', data: 'one' }],
  ['docker_secret', { name: 'key', data: 'two' }],
  ['docker_swarm_service', SERVICE],
  ['docker_container', CONTAINER],
];

/** Plays the tasks on the node, and returns the names of the modules that changed something. */
async function play(cluster: E2eCluster): Promise<string[]> {
  const tasks = TASKS.map(([module, settings]) => ({
    name: module,
    [`community.docker.${module}`]: { ...settings, docker_host: `unix://${cluster.node('m1').socket}` },
  }));
  const { folder } = cluster;
  const book = join(folder, 'playbook.yml');
  writeFileSync(book, JSON.stringify([{ hosts: 'localhost', gather_facts: false, tasks }]));
  const env = {
    ...process.env,
    // Otherwise it leaves files in the home folder.
    ANSIBLE_HOME: folder,
    ANSIBLE_REMOTE_TMP: folder,
    ANSIBLE_STDOUT_CALLBACK: 'json',
    ANSIBLE_LOCALHOST_WARNING: 'false',
  };
  const { stdout } = await promisify(execFile)('ansible-playbook', [book], { env }).catch((error) => {
    throw new Error(`${error.stdout}${error.stderr}`, { cause: error });
  });
  const { plays } = JSON.parse(stdout) as {
    plays: { tasks: { task: { name: string }; hosts: { localhost: { changed: boolean } } }[] }[];
  };
  const played = plays.flatMap(({ tasks: results }) => results);
  return played.filter(({ hosts }) => hosts.localhost.changed).map(({ task }) => task.name);
}

test.serial(
  'Ansible: a playbook makes networks, files, a service and a container; played again, it changes nothing',
  async (t) => {
    await withSharedNode(t, async (cluster) => {
      await buildWebImage(cluster, 'm1', '1');
      t.deepEqual(
        await play(cluster),
        TASKS.map(([module]) => module),
      );
      t.deepEqual(await play(cluster), []);
    });
  },
);
