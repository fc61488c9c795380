import test from 'ava';
import { NEW_STACK } from '#deploy/cli/compose/folders/places.ts';
import { type LoadedStack, loadStack } from '#deploy/cli/compose/load.ts';
import { COMPOSE_ENV, writeProject } from './compose-project.ts';

/* What keeps a service, or a whole project, from running twice. */

const SERVICES = `
services:
  proxy:
    build: proxy
    ports: ["80:80"]
    depends_on: [needed]
    links: [linked]
    volumes: ["./site.conf:/site.conf:ro"]
    configs: [caddy]
    environment: {API: "http://in-url/v1", CACHE: in-variable, OTHER: "box:9000"}
    command: sh -c 'celery beat -l info; cron -f; nc in-command 9'
  needed: {image: a}
  linked: {image: a}
  in-url: {image: a}
  in-variable: {image: a}
  in-command: {image: a}
  in-file: {image: a}
  in-config: {image: a}
  in-build: {image: a}
  named: {image: a, container_name: box}
  exposed: {image: a, expose: [80]}
  routed: {image: a, labels: {shoal.http.host: a.example}}
  labelled: {image: a, labels: {caddy: a.example}}
  aliased: {image: a, networks: {default: {aliases: [other]}}}
  shared: {image: a, networks: [outer]}
  several: {image: a, deploy: {replicas: 2}}
  chosen: {image: a, deploy: {update_config: {order: start-first}}}
  beat: {image: a, depends_on: [needed], environment: {ROLE: beat}}
  cron: {image: a, labels: {traefik.enable: "false"}}
  worker: {image: a, container_name: busy}
networks: {outer: {external: true}}
configs: {caddy: {content: "reverse_proxy /api/* in-config"}}
`;

test('update order: only services without any sign of a client are background services', async (t) => {
  const cwd = writeProject(t, {
    'compose.yaml': SERVICES,
    'site.conf': 'worker_processes 2; # one worker for each CPU\nupstream app { server in-file; }',
    'proxy/src/app.py': "import cron\ncache = Redis(host='in-build')",
  });
  const { stack } = await loadStack({ cwd, env: COMPOSE_ENV });
  t.deepEqual(stack.Background, ['shop_beat', 'shop_cron', 'shop_worker']);
});

test("name: a new stack named like a service is refused only if the project's own stack exists", async (t) => {
  const cwd = writeProject(t, {
    'compose.yaml': 'services: {web: {image: a}, tool: {image: a, profiles: [x]}}',
  });
  const running = { isJob: false, mounts: [], configTargets: [] };
  const load = (name: string, existing: readonly string[]): Promise<LoadedStack> =>
    loadStack({ cwd, env: COMPOSE_ENV, name }, async (stack) => ({
      ...NEW_STACK,
      services: new Map(existing.includes(stack) ? [[`${stack}_web`, running]] : []),
    }));
  for (const name of ['web', 'tool'])
    await t.throwsAsync(load(name, ['shop']), { message: /second copy of all services of shop/ });
  t.is((await load('web', [])).name, 'web');
  t.is((await load('web', ['shop', 'web'])).name, 'web');
  t.is((await load('staging', ['shop'])).name, 'staging');
});
