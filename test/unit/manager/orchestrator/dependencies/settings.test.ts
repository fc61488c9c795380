import test from 'ava';
import { checkServiceLabels } from '#manager/control/service-labels.ts';
import { refuseCycle } from '#manager/orchestrator/dependencies/cycles.ts';
import { messageOf } from '#proto/base/errors.ts';
import { STACK_LABEL } from '#proto/types/stacks.ts';

function messageFrom(run: () => void): string {
  try {
    run();
    return '';
  } catch (error) {
    return messageOf(error);
  }
}

function refusal(value: string, name = 'shoal.depends-on'): string {
  const task = { container: { image: 'nginx' } };
  return messageFrom(() =>
    checkServiceLabels({ name: 'web', labels: { [name]: value }, task, mode: { kind: 'global' } }),
  );
}

test('depends-on: a wrong label is refused with its value and what is allowed', (t) => {
  t.is(refusal('db:healthy, migrate:completed,cache'), '');
  const tooMany = Array.from({ length: 21 }, (_, index) => `s${index}`).join();
  for (const value of ['', ',', tooMany, 'db:ready', 'db:healthy:3', 'my db', ':healthy'])
    t.is(
      refusal(value),
      `invalid label shoal.depends-on=${value}: expected 1 to 20 services separated by commas, such as cache, cache:started, db:healthy or migrate:completed`,
    );
  t.is(
    refusal('healthy', 'shoal.depends-on.db'),
    'unknown service label shoal.depends-on.db: the nearest known name is shoal.depends-on',
  );
});

/** Describes services as `NAME: DEPENDENCIES`; those named STACK_NAME belong to a stack. */
function servicesOf(...lines: readonly string[]) {
  const specs = lines.map((line) => {
    const [name = '', dependsOn = ''] = line.split(': ');
    const stack = name.includes('_') ? { [STACK_LABEL]: name.split('_')[0] ?? '' } : {};
    return { name, labels: { ...stack, 'shoal.depends-on': dependsOn } };
  });
  return {
    byName: (name: string) => specs.flatMap((spec) => (spec.name === name ? [{ spec }] : []))[0],
    last: specs.at(-1) ?? { name: '', labels: {} },
  };
}

const cycle = (...lines: readonly string[]): string => {
  const services = servicesOf(...lines);
  return messageFrom(() => refuseCycle(services, services.last));
};

test('depends-on: a cycle is refused with its services', (t) => {
  t.is(
    cycle('db: cache', 'cache: web', 'web: db'),
    'invalid label shoal.depends-on=db: web would wait for itself (web, db, cache, web)',
  );
  t.is(cycle('web: web'), 'invalid label shoal.depends-on=web: web would wait for itself (web, web)');
  t.is(cycle('db: cache', 'cache: db', 'web: db'), '');
  t.is(cycle('db: missing', 'web: db,other'), '');
});

test('depends-on: within a stack, names mean its own services first', (t) => {
  t.regex(cycle('shop_db: web', 'shop_web: db'), /\(shop_web, shop_db, shop_web\)$/);
  t.is(cycle('shop_db: ', 'shop_web: db', 'db: shop_web'), '');
  t.regex(cycle('shop_web: db', 'db: shop_web'), /\(db, shop_web, db\)$/);
});
