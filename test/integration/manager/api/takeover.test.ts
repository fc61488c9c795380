import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'ava';
import { loadStack } from '#deploy/cli/compose/load.ts';
import { nullLog } from '#proto/base/log.ts';
import { ADMINISTRATOR } from '#proto/http/access.ts';
import { type Route, route } from '#proto/http/router.ts';
import { serveApi } from '#proto/http/server.ts';
import { json } from '#proto/http/types.ts';
import { DockerCli } from '#test/support/docker-cli.ts';
import { DIGEST } from '../../../unit/manager/api/lab.ts';
import { StackLab } from '../../../unit/manager/deployments/api/stack-lab.ts';

const FILE = `
services:
  plain:
    image: nginx:1
  pinned:
    image: nginx:1@${DIGEST}
  web:
    image: nginx:1
    command: serve --port 80
    entrypoint: [/bin/app]
    environment: {B: "2", A: "1", EMPTY: ""}
    labels: {tier: front}
    hostname: web
    user: "1000:1000"
    working_dir: /app
    init: true
    read_only: true
    stop_grace_period: 20s
    stop_signal: SIGINT
    cap_add: [NET_ADMIN]
    cap_drop: [ALL]
    dns: [10.0.0.2]
    extra_hosts: ["b:10.0.0.4", "a:10.0.0.3"]
    sysctls: {net.core.somaxconn: 1024}
    ulimits: {nofile: {soft: 100, hard: 200}, nproc: 50}
    logging: {driver: json-file, options: {max-size: 1m}}
    healthcheck: {test: wget -q localhost, interval: 5s, retries: 2}
    ports: ["8080:80", "53:53/udp", "90", {target: 91, published: 91, mode: host}]
    networks: {front: {aliases: [www]}, back: {}}
    secrets: [key, {source: key, target: other, uid: "5", mode: 0400}]
    configs: [site, {source: site, target: /etc/site}]
    volumes: [/etc/ssl:/ssl:ro, /var/log:/log, {type: tmpfs, target: /tmp, tmpfs: {size: 1000000}}]
    deploy:
      labels: {owner: shop}
      update_config: {order: start-first, delay: 1s}
      restart_policy: {condition: on-failure, max_attempts: 3}
      resources: {limits: {cpus: "0.5", memory: 64M}, reservations: {memory: 16M}}
      placement: {constraints: [node.role == manager], preferences: [{spread: node.labels.zone}]}
  db:
    image: nginx:1
    networks: [back]
    volumes: [data:/data, /scratch, {type: volume, source: cache, target: /cache, volume: {nocopy: true}}]
  agent:
    image: nginx:1
    deploy: {mode: global, endpoint_mode: dnsrr}
  migrate:
    image: nginx:1
    deploy: {mode: replicated-job, restart_policy: {condition: none}}
networks:
  front: {driver: overlay, attachable: true, labels: {zone: front}}
  back: {internal: true, ipam: {config: [{subnet: 172.30.0.0/24}]}}
volumes:
  data:
  cache: {labels: {kind: cache}}
secrets:
  key: {file: ./key}
configs:
  site: {file: ./site}
`;

/** The routes of a node that `docker stack deploy` needs besides those of the cluster. */
function nodeRoutes({ api }: StackLab): Route[] {
  return [
    route('GET /_ping', 'ping', async () => json('OK')),
    route('GET /info', 'ping', async () =>
      json({ Swarm: { ControlAvailable: true, LocalNodeState: 'active' } }),
    ),
    route('GET /networks', 'view', async () => json([])),
    route('GET /distribution/{name*}/json', 'deploy', async ({ ref }) => {
      const { digest, platforms } = await api.images.resolve(ref);
      return json({ Descriptor: { digest }, Platforms: platforms });
    }),
  ];
}

test('takeover: no task of docker stack deploy is replaced, and no job runs again', async (t) => {
  await using lab = await StackLab.open();
  using docker = new DockerCli('takeover');
  const folder = mkdtempSync(join(tmpdir(), 'shoal-takeover-'));
  t.teardown(() => rmSync(folder, { recursive: true }));
  for (const [name, text] of Object.entries({ 'compose.yaml': FILE, key: 'key', site: 'site' }))
    writeFileSync(join(folder, name), text);
  lab.api.images.known.set(`nginx:1@${DIGEST}`, DIGEST);
  const path = join(folder, 'api.sock');
  const { routes, permits } = lab.api.api;
  const listen = [{ kind: 'unix', path }] as const;
  await using _server = await serveApi(
    { routes: [...nodeRoutes(lab), ...routes], permits, listen, caller: ADMINISTRATOR },
    { log: nullLog },
  );
  await docker.output(path, ['stack', 'deploy', '-d', '-c', join(folder, 'compose.yaml'), 'shop']);
  await lab.settle();
  const taskIds = (): string[] => [...lab.view.tasks.all()].map(({ id }) => id).sort();
  const before = taskIds();
  t.is(before.length, 6);

  const { stack, problems } = await loadStack({ name: 'shop', cwd: folder, env: docker.env(path) });
  t.deepEqual(problems, []);
  const plan = await lab.plan(stack);
  t.like(plan, { Problems: [], Jobs: [], Objects: [], Dangers: [] });
  t.deepEqual(
    new Set(Object.values(plan.Fields).flatMap((fields) => fields.map(({ Field }) => Field))),
    new Set(['Labels.shoal.by-role', 'Labels.shoal.names', 'Labels.shoal.health.replace-after']),
  );
  await lab.deploy(stack);
  t.deepEqual(taskIds(), before);
  t.is(await lab.deploy(stack), undefined);
});
