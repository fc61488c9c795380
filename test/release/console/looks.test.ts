import { cutOffElements } from '#test/support/console/browser.ts';
import { button, CREATE } from '#test/support/console/service-steps.ts';
import { consoleTests } from '#test/support/console/shared-console.ts';

const test = consoleTests({ managers: 1, workers: 0 });

test('a problem with a long name and a reversed error stays readable, and its help opens', async ({
  t,
  cluster,
  page,
  visit,
}) => {
  const name = `${'very'.repeat(13)}long`;
  await cluster.docker('m1', ...CREATE, name, '--restart-delay', '1ms', 'web:1', 'absent\u202eprogram');
  const problem = page.locator('.problem', { hasText: 'absent\\u202eprogram' });
  await problem.waitFor();
  t.false((await page.locator('body').innerText()).includes('\u202e'));
  t.deepEqual(await cutOffElements(page), []);
  const [manual] = await Promise.all([
    page.waitForEvent('popup'),
    problem.getByRole('link', { name: /^Troubleshooting/ }).click(),
  ]);
  await manual.locator(':target').waitFor({ state: 'attached' });
  await manual.getByRole('heading', { name: 'My container keeps restarting' }).waitFor();
  await visit('/services');
  t.deepEqual(await cutOffElements(page), []);
  await cluster.docker('m1', 'service', 'rm', name);
});

test('an emoji takes two cells of the terminal', async ({ t, cluster, page, visit }) => {
  await cluster.docker('m1', ...CREATE, 'shell', 'web:1');
  await visit('/services/shell?tab=terminal');
  // The cursor goes to the third cell, which is where the x is only if the emoji is wide.
  await page.getByLabel('Command').fill(`sh -c 'printf "😀x\\033[3Gy done"; sleep 1d'`);
  await button(page, 'Open terminal').click();
  const line = page.locator('.xterm-rows > div', { hasText: 'done' });
  t.is((await line.textContent())?.trim(), '😀y done');
});
