import test from 'ava';
import { app, running, type Stack } from './compose-stack.ts';
import { START_FIRST } from './simulated-stack.ts';

/* A published port of a service that is renamed. */

const server = (image: string) => app(image, { port: 8080, ...START_FIRST });

function holdersOf(sim: Stack): string {
  const holders = [...sim.view.services.all()].filter(({ endpoint }) => endpoint?.ports.length);
  return holders.map(({ spec }) => spec.name).join();
}

test('renaming: the old service keeps its port until the new one has succeeded', (t) => {
  const sim = running(server('web:1'));
  sim.submit([server('site:1')]);
  sim.advance(1_000);
  t.deepEqual([sim.status().stage, sim.images(), holdersOf(sim)], ['observing', 'site:1 web:1', 'shop_web']);
  t.is(sim.finish(), 'succeeded');
  t.deepEqual([sim.images(), holdersOf(sim)], ['site:1', 'shop_site']);
});

test('renaming: if the new service fails, the old one keeps its port and its task', (t) => {
  for (const tag of ['bad', 'stuck', 'crash']) {
    const sim = running(server('web:1'));
    const { id } = sim.task('web');
    t.not(sim.deploy([server(`site:${tag}`)]), 'succeeded');
    t.deepEqual([sim.task('web').id, sim.images(), holdersOf(sim)], [id, 'web:1', 'shop_web'], tag);
  }
});

test('renaming: a service that is updated stop-first gets the port at once', (t) => {
  const sim = running(server('web:1'));
  sim.submit([app('site:stuck', { port: 8080 })]);
  sim.advance(1_000);
  t.is(holdersOf(sim), 'shop_site');
});
