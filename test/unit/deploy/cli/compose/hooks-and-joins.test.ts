import test from 'ava';
import { checkServiceLabels } from '#manager/control/service-labels.ts';
import { changesTasks, isUnchanged } from '#manager/orchestrator/wanted-spec.ts';
import { settingsOf } from '#proto/types/settings/read.ts';
import { placesOf, specOf, translated, translatedService } from './translated.ts';

const HOOK = { command: ['a', '{{b}}'], user: 'root', privileged: true, working_dir: '/tmp' };

function withSide(side: object, web: object = {}): ReturnType<typeof translated> {
  const db = { image: 'db' };
  return translated({ services: { web: { image: 'web', ...web }, side: { image: 'side', ...side }, db } });
}

test('hooks: all keys reach the settings, without a warning', (t) => {
  const hooks = [{ ...HOOK, environment: { B: null, A: '1' } }, { command: ['c'] }];
  const { spec, warnings, problems } = translatedService({ post_start: hooks, pre_stop: hooks });
  const expected = [{ ...HOOK, environment: ['A=1', 'B'] }, { command: ['c'] }];
  t.like(settingsOf(spec), { postStart: expected, preStop: expected });
  t.deepEqual([...warnings, ...problems], []);
});

test('hooks: pre_stop changes no task', (t) => {
  const [without, { spec }] = [translatedService({}), translatedService({ pre_stop: [HOOK] })];
  t.false(isUnchanged(without, spec));
  t.false(changesTasks(without, spec));
});

test('hooks: a dependent starts after the post_start hooks', (t) => {
  const { stack } = withSide({ depends_on: { web: {} } }, { post_start: [HOOK] });
  t.is(specOf(stack, 'side').labels?.['shoal.depends-on'], 'web:healthy');
});

test('namespaces: a service or its container name is joined and waited for', (t) => {
  const side = { network_mode: 'container:front', pid: 'service:web', ipc: 'service:web' };
  const { stack, problems } = withSide(side, { container_name: 'front', ipc: 'shareable' });
  const spec = specOf(stack, 'side');
  t.deepEqual(problems, []);
  t.like(spec.labels, {
    'shoal.join.service': 'web',
    'shoal.join.namespaces': 'network,pid,ipc',
    'shoal.depends-on': 'web:started',
  });
  t.notThrows(() => checkServiceLabels(spec));
});

test('namespaces: what cannot be shared is refused at its key, and replicas of the host are warned of', (t) => {
  const network = { network_mode: 'service:web' };
  t.deepEqual(placesOf(withSide({ network_mode: 'container:other' }).problems), ['side network_mode']);
  t.deepEqual(placesOf(withSide({ network_mode: 'services:web' }).problems), ['side network_mode']);
  t.deepEqual(placesOf(withSide({ ...network, pid: 'service:db' }).problems), ['side pid']);
  t.deepEqual(placesOf(withSide({ ipc: 'service:web' }).problems), ['side ipc']);
  t.deepEqual(placesOf(withSide(network, { deploy: { mode: 'global' } }).problems), ['side network_mode']);
  t.deepEqual(placesOf(withSide(network, { scale: 2 }).warnings), ['side network_mode']);
});

test('namespaces: the managers refuse settings of a network namespace that a service joins', (t) => {
  for (const own of [{ ports: [{ target: 80 }] }, { hostname: 'h' }, { dns: ['10.0.0.1'] }]) {
    const spec = specOf(withSide({ network_mode: 'service:web', ...own }).stack, 'side');
    t.throws(() => checkServiceLabels(spec), { message: /of web: move that setting there/ });
  }
});
