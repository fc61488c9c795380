import test from 'ava';
import { NEW_STACK } from '#deploy/cli/compose/folders/places.ts';
import { type LoadedStack, loadStack } from '#deploy/cli/compose/load.ts';
import { COMPOSE_ENV, writeProject } from './compose-project.ts';

/* What keeps a service, or a whole project, from running twice. */

const SERVICES = `
services:
  plain: {image: a}
  placed: {image: a, deploy: {replicas: 2}}
  restarted: {image: a, restart: always}
  limited: {image: a, deploy: {restart_policy: {max_attempts: 3}}}
  chosen: {image: a, restart: always, deploy: {update_config: {order: start-first}}}
  sidecar: {image: a, restart: always, network_mode: "service:plain"}
`;

test('roles: only restarts and orders that the file leaves open are left to them', async (t) => {
  const cwd = writeProject(t, { 'compose.yaml': SERVICES });
  const { stack } = await loadStack({ cwd, env: COMPOSE_ENV });
  t.deepEqual(stack.MayEnd, ['shop_placed', 'shop_plain']);
  t.deepEqual(stack.Background, ['shop_limited', 'shop_placed', 'shop_plain', 'shop_restarted']);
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
