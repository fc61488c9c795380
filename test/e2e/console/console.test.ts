import test, { type ExecutionContext } from 'ava';
import type { Browser } from 'playwright-core';
import { clientOf } from '#deploy/local/cluster.ts';
import type { CodeView } from '#proto/api/access.ts';
import {
  accessibilityViolations,
  type ConsolePage,
  cutOffElements,
  launchBrowser,
  openConsole,
  PHONE,
} from '#test/support/console/browser.ts';
import { SERVICE_STEPS } from '#test/support/console/service-steps.ts';
import { type Access, enableAccess } from '#test/support/e2e/access.ts';
import { type E2eCluster, withCluster } from '#test/support/e2e/e2e-cluster.ts';
import { buildWebImage } from '#test/support/e2e/web-image.ts';

/* One cluster and one browser for all steps, because starting them takes most of the time. */

interface Scene extends ConsolePage {
  readonly t: ExecutionContext;
  readonly cluster: E2eCluster;
  readonly access: Access;
  readonly browser: Browser;
}

const PASSWORD = 'a password for the test';
const MARKUP = '<img id="planted" src="x">';

const STEPS: readonly ((scene: Scene) => Promise<void>)[] = [
  logsIn,
  showsFirstSteps,
  showsScaleUp,
  showsProblemAsText,
  createsAndRevokesToken,
  searchesByKeyboard,
  showsLostConnection,
  ...SERVICE_STEPS,
];

test('console: a user logs in, watches the cluster, finds what is wrong and acts on it', (t) =>
  withCluster(t, { managers: 1, workers: 0 }, async (cluster) => {
    using access = await enableAccess(cluster);
    await using browser = await launchBrowser(cluster);
    const tab = await openConsole(browser, `https://${access.address()}`);
    for (const step of STEPS) {
      t.log(step.name);
      await step({ t, cluster, access, browser, ...tab });
    }
    // One step ends the daemon.
    t.deepEqual(
      tab.errors.filter((error) => !error.includes('net::ERR_CONNECTION')),
      [],
    );
  }));

async function logsIn({ t, cluster, access, page }: Scene): Promise<void> {
  const body = { Name: 'ann', Administrator: true };
  const { Code } = await clientOf(cluster.node('m1')).call<CodeView>('POST', '/shoal/access/users', { body });
  await page.goto(`https://${access.address()}/#invitation=${Code}`);
  await page.getByLabel('New password').fill(PASSWORD);
  t.deepEqual(await accessibilityViolations(page), []);
  await page.keyboard.press('Enter');
  await page.getByRole('button', { name: 'Log out' }).click();
  await page.getByLabel('User').fill('ann');
  await page.getByLabel('Password').fill('a wrong password');
  await page.keyboard.press('Enter');
  t.is(await page.getByRole('alert').textContent(), 'The user name or the password is wrong.');
  await page.getByLabel('Password').fill(PASSWORD);
  await page.keyboard.press('Enter');
  await page.getByRole('heading', { name: 'Overview' }).waitFor();
}

async function showsFirstSteps({ t, access, page }: Scene): Promise<void> {
  t.is(await page.getByText(/^shoal login/).textContent(), `shoal login ${access.address()} --user ann`);
}

async function showsScaleUp({ cluster, page }: Scene): Promise<void> {
  const image = await buildWebImage(cluster, 'm1', '1');
  await cluster.docker('m1', 'service', 'create', '--detach', '--name', 'web', image);
  await page.getByRole('img', { name: '1 running', exact: true }).waitFor();
  await cluster.docker('m1', 'service', 'scale', '--detach', 'web=2');
  await page.getByRole('img', { name: '2 running', exact: true }).waitFor();
}

async function showsProblemAsText({ t, cluster, page }: Scene): Promise<void> {
  const restarts = ['--restart-delay', '1ms', '--restart-max-attempts', '3'];
  const { err } = await cluster.tryShoal('m1', [
    'service',
    'create',
    '--name',
    'crash',
    ...restarts,
    'web:1',
    MARKUP,
  ]);
  t.regex(err, /task crash\.1 has failed: .*planted.*the restart policy starts no other task/);
  await page.locator('.problem', { hasText: 'service crash' }).getByText('planted').waitFor();
  t.is(await page.locator('#planted').count(), 0);
  t.deepEqual(await accessibilityViolations(page), []);
  const desktop = page.viewportSize() ?? PHONE;
  await page.setViewportSize(PHONE);
  t.deepEqual(await cutOffElements(page), []);
  await page.setViewportSize(desktop);
}

async function createsAndRevokesToken({ t, page }: Scene): Promise<void> {
  const dialog = page.getByRole('dialog');
  const confirm = (name: string): Promise<void> => dialog.getByRole('button', { name, exact: true }).click();
  await page.getByRole('link', { name: 'Tokens', exact: true }).click();
  await page.getByRole('button', { name: 'Create a token' }).click();
  await dialog.getByLabel('Name').fill('ci');
  await confirm('Create');
  await dialog.getByText(/^shoal_token_/).waitFor();
  await confirm('Close');
  const row = page.getByRole('row', { name: 'token:ci' });
  await row.getByRole('button', { name: 'Revoke' }).click();
  t.is(await page.getByText(/shoal_token_/).count(), 0, 'the token was shown once');
  await confirm('Revoke');
  await confirm('Close');
  await row.waitFor({ state: 'detached' });
}

async function searchesByKeyboard({ t, page }: Scene): Promise<void> {
  await page.keyboard.press('/');
  await page.getByRole('combobox').waitFor();
  await page.keyboard.type('services');
  await page.keyboard.press('Enter');
  await page.getByLabel('Filter services').fill('web:1 running');
  await page.reload();
  await page.getByRole('link', { name: 'web', exact: true }).waitFor();
  t.is(await page.locator('tbody tr').count(), 1, 'the address has kept the filter');
}

async function showsLostConnection({ t, cluster, page }: Scene): Promise<void> {
  const banner = page.getByText('No connection to this manager');
  await cluster.stop('m1');
  await banner.waitFor();
  t.is(await page.locator('tbody tr').count(), 1, 'the last known state stays');
  await cluster.start('m1');
  await page.locator('.banner:empty').waitFor({ state: 'attached' });
}
