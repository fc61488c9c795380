import type { Page } from 'playwright-core';
import { button, CREATE } from '#test/support/console/service-steps.ts';
import { consoleTests } from '#test/support/console/shared-console.ts';
import { waitFor } from '#test/support/wait-for.ts';

const test = consoleTests({ managers: 1, workers: 2 });

const NODES = ['m1', 'w1', 'w2'];
const OPENINGS = 200;
/** Up to 20 numbered lines a second. */
const COUNTING = 'i=0; while :; do echo "$NODE $((i += 1))"; usleep 50000; done';
const BUSY = ['--mode', 'global', '--env', 'NODE={{.Node.Hostname}}', 'web:1', 'sh', '-c', COUNTING];

/** Returns the numbers of each node's lines, in the order in which they are shown. */
async function numbersIn(page: Page): Promise<number[][]> {
  const texts = await page.evaluate(() =>
    [...document.querySelectorAll('.log-text')].map(({ textContent }) => textContent),
  );
  return NODES.map((node) =>
    texts.flatMap((text) => (text.startsWith(`${node} `) ? Number(text.slice(3)) : [])),
  );
}

/** Waits until lines of all nodes have followed those that the page shows first, and returns the gaps and repetitions. */
async function faultsOfFollowing(page: Page): Promise<string[]> {
  const after = (last: readonly number[]): Promise<number[][]> =>
    waitFor('all nodes have new lines', async () => {
      const all = await numbersIn(page);
      return all.every((numbers, at) => (numbers.at(-1) ?? 0) > (last[at] ?? 0)) && all;
    });
  const first = await after([]);
  const later = await after(first.map((numbers) => numbers.at(-1) ?? 0));
  return [...first, ...later].flatMap((numbers) =>
    numbers.flatMap((number, at) =>
      at === 0 || numbers[at - 1] === number - 1 ? [] : `${number} follows ${numbers[at - 1]}`,
    ),
  );
}

test(`${OPENINGS} openings of a busy log lose and repeat no line`, async ({ t, cluster, page }) => {
  await cluster.docker('m1', ...CREATE, 'busy', ...BUSY);
  const faults: string[] = [];
  for (let opening = 0; opening < OPENINGS; opening++) {
    await page.evaluate("location.hash = '/elsewhere'");
    await page.getByRole('heading', { name: 'Not found' }).waitFor();
    // Most openings draw few lines. The others are cut at the last 1,000.
    await page.evaluate(`location.hash = '/logs?name=busy${opening % 10 === 9 ? '' : '&since=3s'}'`);
    faults.push(...(await faultsOfFollowing(page)));
  }
  t.deepEqual(faults, []);
  await cluster.docker('m1', 'service', 'rm', 'busy');
});

test('the warning of a missing node ends with its return, and its lines are complete', async ({
  t,
  cluster,
  page,
  visit,
}) => {
  await cluster.docker('m1', ...CREATE, 'steady', ...BUSY);
  await visit('/services/steady?tab=logs');
  t.deepEqual(await faultsOfFollowing(page), []);
  const warning = page.getByText('the logs of node w2 are missing');
  await cluster.stop('w2');
  await warning.waitFor();
  await cluster.start('w2');
  await warning.waitFor({ state: 'detached' });
  t.deepEqual(await faultsOfFollowing(page), []);
  await cluster.docker('m1', 'service', 'rm', 'steady');
});

test('a search shows that it runs, covers all times after "Older lines", and takes a quoted value', async ({
  t,
  cluster,
  page,
  visit,
}) => {
  const script = `seq 1500; usleep 10000; echo '{"level":"error"}'; exec sleep 1d`;
  const found = page.getByRole('log').getByText('{"level":"error"}');
  await cluster.docker('m1', ...CREATE, 'long', 'web:1', 'sh', '-c', script);
  await visit('/services/long?tab=logs');
  await found.waitFor();
  await button(page, 'Older lines').click();
  await found.waitFor({ state: 'detached' });

  const released = Promise.withResolvers<void>();
  await page.route('**/shoal/logs?*', (route) => released.promise.then(() => route.continue()));
  await page.getByRole('searchbox').fill('level="error"');
  await page.getByText('searching').waitFor();
  released.resolve();
  await button(page, 'JSON field').click();
  await found.waitFor();
  t.is(await page.locator('.log-text').count(), 1);
  t.is(await page.getByText('searching').count(), 0);
});
