import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import http2 from 'node:http2';
import test from 'ava';
import { capacityOf, headroomOf, MIB } from '#agent/ingress/plan/capacity.ts';
import { ProcessLab } from '#test/support/ingress/process-lab.ts';
import { servedRoute } from '#test/support/ingress/served-route.ts';
import { waitFor } from '#test/support/wait-for.ts';

/* test/release/routes/crowd.test.ts measures the memory of real crowds. */

test('memory: requests above the bound wait, run once when there is room, and show as a condition', async (t) => {
  await using lab = await ProcessLab.open();
  const [task, settings] = [await lab.task('a'), { ...lab.settings, memoryBytesMax: 32 * MIB }];
  await lab.apply([servedRoute('web', [task]), servedRoute('impatient', [task], { timeout: '1s' })], {
    settings,
  });
  const session = http2.connect(`https://127.0.0.1:${settings.httpsPort}`, { rejectUnauthorized: false });
  session.on('error', () => undefined);
  const post = async (host: string, path = '/slow'): Promise<unknown> => {
    const stream = session.request({ ':authority': host, ':method': 'POST', ':path': path }).resume();
    const [[headers]] = await Promise.all([once(stream.end('order'), 'response'), once(stream, 'end')]);
    return headers[':status'];
  };
  const statuses = Promise.all(Array.from({ length: 80 }, () => post('web.test')));
  await waitFor('the node is full', () => /^IngressFull: .* 32 MiB/.test(lab.problems().join()));
  t.is((await lab.ask('impatient')).body, 'a');
  // Responses that have begun are downloads, which may take all of the room.
  await waitFor('the other route has no room', async () => {
    for (const response of task.slowRequests) response.flushHeaders();
    return (await post('impatient.test', '/')) === 503;
  });
  t.true(task.slowRequests.length <= headroomOf(capacityOf(settings, 0), 0).requests);
  const scoreFile = `/proc/${(await lab.status()).worker}/oom_score_adj`;
  await waitFor('the OOM score has risen', () => Number(readFileSync(scoreFile, 'utf8')) === 800);

  await waitFor('all have run', () => task.slowRequests.map((response) => response.end()).length === 80);
  t.deepEqual(new Set(await statuses), new Set([200]));
  await waitFor('the condition has ended', () => {
    lab.skippedMs += 10_000;
    return lab.problems().length === 0;
  });
  t.is(task.slowRequests.length, 80);
  session.close();
});

test('memory: the limits grow while requests turn out to be cheap', async (t) => {
  await using lab = await ProcessLab.open();
  const settings = { ...lab.settings, memoryBytesMax: 32 * MIB };
  await lab.apply([servedRoute('web', [await lab.task('a')])], { settings });
  const length = headroomOf(capacityOf(settings, 0), 0).requests + 10;
  await Promise.all(Array.from({ length }, () => lab.webSocket('web')));
  t.is((await lab.ask('web')).body, 'a');
  t.deepEqual(lab.warnings, []);
});
