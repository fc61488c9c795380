import test from 'ava';
import type { StatusView } from '#proto/api/observing.ts';
import { randomInt, seededRandom } from '#proto/base/random.ts';
import { testSeeds } from '#test/support/seeds.ts';
import { sized } from '#test/support/suite.ts';
import { web } from '../../api/lab.ts';
import { AlertLab, failure, hanging, isFor, lineOf } from './lab.ts';

const OK = Promise.resolve(undefined);

async function withReceiver(): Promise<AlertLab> {
  const lab = await AlertLab.open();
  await lab.add('ops');
  return lab;
}

test('alerts: a lasting problem sends one message at each end, and nothing else is written', async (t) => {
  await using lab = await withReceiver();
  await lab.setNode('w1', 'down');
  await lab.pass(15);
  t.deepEqual(lab.got('ops'), []);
  await lab.pass(10);
  t.deepEqual(lab.got('ops'), ['began w1']);
  const { version } = lab.api.view;
  await lab.pass(600);
  t.is(lab.api.view.version, version);
  await lab.setNode('w1', 'ready');
  await lab.pass(25);
  t.deepEqual(lab.got('ops'), ['began w1']);
  await lab.pass(10);
  t.deepEqual(lab.got('ops'), ['began w1', 'ended w1']);
  t.is(lab.api.view.version, version + 3);
});

test('alerts: nothing is written without a receiver', async (t) => {
  await using lab = await AlertLab.open();
  await lab.setNode('w1', 'down');
  await lab.pass(120);
  t.is(lab.api.view.alerts.size, 0);
  await lab.add('ops');
  await lab.pass(120);
  t.deepEqual(lab.got('ops'), ['began w1']);
});

test('alerts: a single short fault sends nothing, and fast flapping is one alert', async (t) => {
  await using lab = await withReceiver();
  const flap = async (downSeconds: number, upSeconds: number): Promise<void> => {
    await lab.setNode('w1', 'down');
    await lab.pass(downSeconds);
    await lab.setNode('w1', 'ready');
    await lab.pass(upSeconds);
  };
  for (let i = 0; i < 5; i++) await flap(15, 60);
  t.deepEqual(lab.got('ops'), []);
  for (let i = 0; i < 20; i++) await flap(10, 15);
  t.deepEqual(lab.got('ops'), ['began w1']);
  for (let i = 0; i < 20; i++) await flap(30, 90);
  t.deepEqual(lab.got('ops'), ['began w1', 'ended w1', 'began w1', 'ended w1', 'began w1']);
});

test('alerts: a new leader ends no alert because it lacks requests, or does not know a node', async (t) => {
  await using lab = await withReceiver();
  await lab.api.create(web());
  lab.hasErrors = true;
  await lab.setNode('w1', 'down');
  await lab.pass(50);
  await lab.failOver();
  await lab.setNode('w1', 'unknown');
  await lab.pass(120);
  t.deepEqual(lab.got('ops'), ['began w1', 'began web']);
  lab.hasErrors = false;
  await lab.pass(40);
  t.deepEqual(lab.got('ops').slice(2), ['ended web']);
});

test('alerts: a message whose answer the old leader missed is repeated with the same id and body', async (t) => {
  await using lab = await withReceiver();
  lab.answer = (_call, signal) => hanging(signal);
  await lab.setNode('w1', 'down');
  await lab.pass(30);
  lab.answer = () => OK;
  await lab.failOver();
  await lab.pass(5);
  const [first, second] = lab.attempts.map(({ headers, body }) => [headers['webhook-id'], body]);
  t.is(lab.attempts.length, 2);
  t.deepEqual(second, first);
});

test('alerts: a receiver that hangs or fails delays no other, is a problem, and catches up in order', async (t) => {
  await using lab = await withReceiver();
  await lab.add('slow');
  await lab.add('broken');
  lab.answer = (call, signal) =>
    isFor('slow', call) ? hanging(signal) : isFor('broken', call) ? failure() : OK;
  await lab.setNode('w1', 'down');
  await lab.pass(25);
  t.deepEqual(lab.got('ops'), ['began w1']);
  await lab.setNode('w1', 'ready');
  await lab.pass(600);
  t.deepEqual(lab.got('ops'), ['began w1', 'ended w1', 'began broken']);
  t.true(lab.attempts.filter((call) => isFor('broken', call)).length < 25);
  t.like(((await lab.api.get('/shoal/status')).body as StatusView).Problems, [
    { Kind: 'receiver-failing', Name: 'broken', Cause: 'it answered 500' },
  ]);
  lab.answer = () => OK;
  await lab.pass(120);
  t.deepEqual(lab.got('broken'), ['began w1', 'ended w1']);
  t.is(lab.got('ops').at(-1), 'ended broken');
});

test('alerts: a message that a receiver refuses does not hold back the others', async (t) => {
  await using lab = await withReceiver();
  lab.answer = (call) => (lineOf(call) === 'began w1' ? failure(true) : OK);
  await lab.setNode('w1', 'down');
  await lab.pass(10);
  await lab.setNode('w2', 'down');
  await lab.pass(90);
  t.deepEqual(lab.got('ops'), ['began w2']);
});

test('alerts: a silence holds back what it matches until its end, but not the end of a sent alert', async (t) => {
  await using lab = await withReceiver();
  await lab.setNode('w1', 'down');
  await lab.pass(30);
  for (const matchers of [
    { Name: 'w1' },
    { Name: 'w2' },
    { Name: 'w3' },
    { Kind: 'crash-loop' },
    { Project: 'default' },
  ])
    await lab.api.call('POST', '/shoal/alert-silences', { ...matchers, Seconds: 300 });
  for (const name of ['w2', 'w3', 'w4']) await lab.setNode(name, 'down');
  await lab.pass(30);
  t.is((await lab.alerts()).filter(({ SilencedUntil }) => SilencedUntil).length, 3);
  for (const name of ['w1', 'w2']) await lab.setNode(name, 'ready');
  await lab.pass(260);
  t.deepEqual(lab.got('ops'), ['began w1', 'began w4', 'ended w1']);
  await lab.pass(20);
  t.deepEqual(lab.got('ops').slice(3), ['began w3']);
  t.is(lab.api.view.alertSilences.size, 0);
});

test('alerts: a silence for a name that nothing has is stored, with a warning', async (t) => {
  await using lab = await withReceiver();
  const reply = async (Name: string): Promise<string> =>
    JSON.stringify(await lab.api.call('POST', '/shoal/alert-silences', { Name, Seconds: 300 }));
  await lab.setNode('w1', 'ready');
  t.notRegex(await reply('w1'), /Warning/);
  t.regex(await reply('ww1'), /has the name ww1 now/);
  t.is(lab.api.view.alertSilences.size, 2);
});

test('alerts: filters choose the receivers, a new one gets the open alerts, and a removed one nothing', async (t) => {
  await using lab = await withReceiver();
  await lab.api.call('POST', '/shoal/projects', { Name: 'shop' });
  await lab.add('errors', { Level: 'error' });
  await lab.add('shop', { Projects: ['shop'] });
  await lab.add('default', { Projects: ['default'] });
  await lab.api.create(web());
  lab.hasErrors = true;
  await lab.setNode('w1', 'down');
  await lab.pass(50);
  await lab.add('late');
  await lab.pass(10);
  await lab.api.call('DELETE', '/shoal/alert-receivers/ops');
  await lab.setNode('w1', 'ready');
  await lab.pass(50);
  t.deepEqual(
    ['ops', 'errors', 'shop', 'default', 'late'].map((name) => lab.got(name).join(', ')),
    ['began w1, began web', 'began web', '', 'began web', 'began w1, began web, ended w1'],
  );
});

test('alerts: the heartbeat calls at its interval, and stops without a quorum', async (t) => {
  await using lab = await AlertLab.open();
  await lab.add('monitor', { IntervalSeconds: 60 });
  await lab.setNode('w1', 'down');
  await lab.pass(150);
  t.deepEqual(lab.got('monitor'), ['call', 'call', 'call']);
  lab.api.opened.log.loseLeadership();
  await lab.pass(300);
  t.is(lab.attempts.length, 3);
});

for (const seed of testSeeds(sized({ short: 8, full: 40 })))
  test(`alerts: with failovers, flapping and a bad receiver, beginnings and ends alternate (seed ${seed})`, async (t) => {
    await using lab = await withReceiver();
    const random = seededRandom(seed);
    const nodes = ['w1', 'w2', 'w3'];
    lab.answer = (call, signal) => {
      const luck = random.next();
      if (luck > 0.4) return OK;
      if (luck > 0.1) return failure(luck > 0.3);
      // The message has arrived, but its answer has not.
      lab.accepted.push(call);
      return hanging(signal);
    };
    for (let step = 0; step < 60; step++) {
      if (random.next() < 0.25) await lab.failOver();
      else await lab.setNode(nodes[randomInt(random, 3)] ?? '', random.next() < 0.5 ? 'down' : 'ready');
      await lab.pass(1 + randomInt(random, 40));
    }
    lab.answer = () => OK;
    await lab.failOver();
    for (const name of nodes) await lab.setNode(name, 'ready');
    await lab.pass(400);
    const unique = new Map(lab.accepted.map((call) => [call.headers['webhook-id'], lineOf(call)]));
    const alerts = await lab.alerts();
    t.true(alerts.length > 0);
    for (const name of nodes)
      t.deepEqual(
        [...unique.values()].filter((line) => line.endsWith(name)),
        alerts.filter(({ Name }) => Name === name).flatMap(() => [`began ${name}`, `ended ${name}`]),
      );
  });
