import test from 'ava';
import type { Page } from 'playwright-core';
import { hostAddress } from '#deploy/local/lan.ts';
import type { CredentialView } from '#proto/api/access.ts';
import { launchBrowser, openConsole } from '#test/support/console/browser.ts';
import { enableAccess } from '#test/support/e2e/access.ts';
import { type E2eCluster, withCluster } from '#test/support/e2e/e2e-cluster.ts';
import { startIdentityProvider } from '#test/support/servers/identity-provider.ts';

const PASSWORD = 'correct horse battery';

test.serial(
  'a browser logs in through a follower: by an address, an invitation, a password and single sign-on',
  async (t) => {
    await withCluster(t, { managers: 2, workers: 0 }, async (cluster) => {
      using access = await enableAccess(cluster);
      await using browser = await launchBrowser(cluster);
      const url = `https://${access.address('m2')}`;
      const { page, errors } = await openConsole(browser, url);
      const open = async (printed: string): Promise<void> => {
        await page.goto('about:blank');
        await page.goto(`${url}/${/#\S+/.exec(printed)?.[0]}`);
      };

      const link = await cluster.shoal('m1', ['console']);
      await cluster.stop('m1');
      await open(link);
      await page.getByText(/no contact to a leader/).waitFor();
      await failNextLogin(page);
      await cluster.start('m1');
      await page.locator('.node-tile', { hasText: 'm2' }).waitFor();
      t.notRegex(page.url(), /code=/);
      t.is(await page.evaluate('document.cookie'), '');
      await logOut(page);
      t.deepEqual([await sessionsOf(cluster), await page.context().cookies()], [[], []]);
      await open(link);
      await page.getByText('This address was used already').waitFor();

      await open(await cluster.shoal('m1', ['user', 'create', 'bob', '--role=viewer', '--project=default']));
      await page.getByLabel('New password').fill(PASSWORD);
      await press(page, 'Log in');
      await page.locator('.node-tile', { hasText: 'm2' }).waitFor();
      await cluster.shoal('m1', ['user', 'grant', 'bob', '--role=deployer', '--project=default']);
      await page.getByText('deployer of default').waitFor();
      const [session] = await sessionsOf(cluster);
      await cluster.shoal('m1', ['credential', 'rm', session?.ID ?? '']);
      await page.getByLabel('User', { exact: true }).fill('bob');
      await page.locator('input[type=password]').fill(PASSWORD);
      await press(page, 'Log in');
      await logOut(page);

      await signOn(cluster, page, url);
      t.is(page.url(), `${url}/#/services`);
      t.like(await sessionsOf(cluster), [{ Name: 'sso:ann' }]);
      t.regex(await cluster.shoal('m1', ['audit', '--action', 'logout']), /bob .*logout/);
      t.deepEqual(
        errors.filter((error) => !error.includes('WebSocket')),
        [],
      );
    });
  },
);

function press(page: Page, name: string): Promise<void> {
  return page.getByRole('button', { name, exact: true }).click();
}

/** Responds like a manager that loses its leader between the page's check and its login. */
async function failNextLogin(page: Page): Promise<void> {
  let logins = 0;
  await page.route('**/shoal/access/session', (route) =>
    route.request().method() === 'POST' && ++logins === 1 ? route.fulfill({ status: 503 }) : route.continue(),
  );
}

async function logOut(page: Page): Promise<void> {
  await Promise.all([page.waitForEvent('load'), press(page, 'Log out')]);
  await page.getByRole('heading', { name: 'Log in' }).waitFor();
}

async function sessionsOf(cluster: E2eCluster): Promise<CredentialView[]> {
  const all = await cluster.get<CredentialView[]>('m1', '/shoal/access/credentials');
  return all.filter(({ Kind }) => Kind === 'session');
}

async function signOn(cluster: E2eCluster, page: Page, url: string): Promise<void> {
  await using provider = await startIdentityProvider(hostAddress(cluster.lan), `${url}/`);
  provider.groups.set('ann', ['developers']);
  await cluster.shoal('m1', [
    'sso',
    'set',
    '--issuer',
    provider.issuer,
    '--ca',
    provider.caFile,
    '--client-id=public',
  ]);
  await cluster.shoal('m1', ['sso', 'grant', 'developers', '--role=viewer', '--project=default']);
  // The provider's own forms load fonts from the internet.
  await page.route(`${provider.issuer}/**`, async (route) => {
    const { href } = await provider.browse(route.request().url(), 'ann');
    await route.fulfill({ status: 303, headers: { location: href } });
  });
  await page.goto('about:blank');
  await page.goto(`${url}/#/services`);
  await press(page, 'Use single sign-on');
  await page.getByRole('button', { name: 'Log out' }).waitFor();
}
