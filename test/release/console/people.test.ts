import type { Page } from 'playwright-core';
import { hostAddress } from '#deploy/local/lan.ts';
import type { CredentialView, UserView } from '#proto/api/access.ts';
import type { ServiceJson } from '#proto/api/docker.ts';
import type { AuditView } from '#proto/api/observing.ts';
import { accessibilityViolations, type ConsolePage, openConsole } from '#test/support/console/browser.ts';
import { button, CREATE } from '#test/support/console/service-steps.ts';
import {
  confirm,
  consoleTests,
  openTerminal,
  rowOf,
  type SharedScene,
} from '#test/support/console/shared-console.ts';
import type { E2eCluster } from '#test/support/e2e/e2e-cluster.ts';
import { startIdentityProvider } from '#test/support/servers/identity-provider.ts';
import { eventually, waitFor } from '#test/support/wait-for.ts';

const test = consoleTests({ managers: 3, workers: 0 });

const MANAGERS = ['m1', 'm2', 'm3'];
const [FIRST, SECOND, THIRD] = ['the first password', 'the second password', 'the third password'];
const ON_M1 = ['--constraint', 'node.hostname==m1', '--update-monitor', '1s'];

function urlOf({ cluster }: SharedScene, manager: string): string {
  return `https://${cluster.node(manager).address}:2443`;
}

function invite(cluster: E2eCluster, name: string, role: string): Promise<string> {
  const project = role === 'administrator' ? [] : ['--project=default'];
  return cluster.shoal('m1', ['user', 'create', name, '-q', `--role=${role}`, ...project]);
}

/** Returns a new tab on a manager, with the form for an invitation or else for a password. */
async function openLogin(scene: SharedScene, manager: string, invitation?: string): Promise<ConsolePage> {
  const url = urlOf(scene, manager);
  const tab = await openConsole(scene.browser, url);
  await waitFor(`${manager} listens`, () =>
    tab.page.goto(invitation ? `${url}/#invitation=${invitation}` : url),
  );
  return tab;
}

async function submit(page: Page, password: string, user?: string): Promise<void> {
  if (user !== undefined) await page.getByLabel('User', { exact: true }).fill(user);
  await page.getByLabel(user === undefined ? 'New password' : 'Password', { exact: true }).fill(password);
  const reply = page.waitForResponse((each) => each.request().method() === 'POST');
  await button(page, 'Log in').click();
  await (await reply).finished();
  await page.locator('.login .notice, .shell').waitFor();
}

async function join(scene: SharedScene, name: string, role: string, manager = 'm1'): Promise<ConsolePage> {
  const tab = await openLogin(scene, manager, await invite(scene.cluster, name, role));
  await submit(tab.page, FIRST);
  await button(tab.page, 'Log out').waitFor();
  return tab;
}

async function logOut(page: Page): Promise<void> {
  await Promise.all([page.waitForEvent('load'), button(page, 'Log out').click()]);
}

async function logsIn(page: Page, user: string, password: string): Promise<boolean> {
  await submit(page, password, user);
  return await button(page, 'Log out').isVisible();
}

function userOf(cluster: E2eCluster, name: string): Promise<UserView> {
  return cluster.get('m1', `/shoal/access/users/${name}`);
}

async function replicasOf(cluster: E2eCluster, manager: string, name: string): Promise<number | undefined> {
  return (await cluster.get<ServiceJson>(manager, `/services/${name}`)).Spec.Mode.Replicated?.Replicas;
}

async function scale(page: Page, name: string, tasks: number): Promise<void> {
  await button(page, 'Scale').click();
  await page.getByLabel('Tasks', { exact: true }).and(page.locator('input')).fill(`${tasks}`);
  await confirm(page, 'Scale', `${name} has converged: ${tasks} of ${tasks}`);
}

test('an invitation survives a reload and an empty password; a new one ends the block after wrong passwords', async (scene) => {
  const { t, cluster } = scene;
  const { page } = await openLogin(scene, 'm2', await invite(cluster, 'ann', 'viewer'));
  await submit(page, '');
  await page.getByRole('alert').getByText('choose a password').waitFor();
  await page.reload();
  await submit(page, FIRST);
  await logOut(page);
  t.true((await userOf(cluster, 'ann')).HasPassword);

  for (let guess = 0; guess < 5; guess++) t.false(await logsIn(page, 'ann', 'a wrong password'));
  t.false(await logsIn(page, 'ann', FIRST));
  await page.getByText('too many failed logins').waitFor();
  await page.goto(
    `${urlOf(scene, 'm2')}/#invitation=${await cluster.shoal('m1', ['user', 'invite', 'ann', '-q'])}`,
  );
  await submit(page, SECOND);
  await logOut(page);
  t.true(await logsIn(page, 'ann', SECOND));

  await button(page, 'Change password').click();
  await page.getByLabel('Current password').fill(SECOND);
  for (const label of ['New password', 'Repeat it']) await page.getByLabel(label).fill(THIRD);
  t.deepEqual(await accessibilityViolations(page), []);
  await confirm(page, 'Change', 'The password is changed');
  await logOut(page);
  t.deepEqual([await logsIn(page, 'ann', SECOND), await logsIn(page, 'ann', THIRD)], [false, true]);
});

test('an administrator who came by the command line sets a first password', async (scene) => {
  const { t, cluster } = scene;
  const env = { DOCKER_CONFIG: cluster.folder, DOCKER_HOST: '' };
  const address = new URL(urlOf(scene, 'm1')).host;
  const code = await invite(cluster, 'root', 'administrator');
  t.like(await cluster.tryShoal('m1', ['login', address, '--invitation', code], env), { code: 0 });
  const { out } = await cluster.tryShoal('m1', ['console'], env);
  const { page } = await openLogin(scene, 'm1');
  await page.goto(`${urlOf(scene, 'm1')}/${/#\S+/.exec(out)?.[0]}`);
  await button(page, 'Set a password').click();
  for (const label of ['New password', 'Repeat it']) await page.getByLabel(label).fill(FIRST);
  await confirm(page, 'Set', 'The password is set');
  await logOut(page);
  t.true(await logsIn(page, 'root', FIRST));
});

test('a viewer sees that a hidden setting has changed, and no controls of a forbidden tab', async (scene) => {
  const { t, cluster } = scene;
  await cluster.docker('m1', ...CREATE, 'mail', ...ON_M1, '--env', 'PIN=1111x', 'web:1');
  await cluster.docker('m1', 'service', 'update', '--detach', '--env-add', 'PIN=2222x', 'mail');
  const { page, visit } = await join(scene, 'vic', 'viewer');
  await visit('/services/mail?tab=revisions');
  await page.locator('ins', { hasText: 'hidden from viewers' }).waitFor();
  t.notRegex(await page.locator('main').innerText(), /No setting has changed|1111x|2222x/);
  for (const address of ['/nodes/m1?tab=disk', '/nodes/m1?tab=loss', '/alerts?tab=receivers']) {
    await visit(address);
    await page.getByText('An administrator can give you another').waitFor();
    t.is(await button(page, 'Forecast again').count(), 0);
  }
});

test('a change of a role takes effect, and tells the user why the terminal has ended', async (scene) => {
  const { t, cluster, page, dialog, visit } = scene;
  await cluster.shoal('m1', ['project', 'create', 'blog']);
  await cluster.docker('m1', ...CREATE, 'cart', ...ON_M1, 'web:1');
  const own = await join(scene, 'bob', 'operator', 'm2');
  await own.visit('/services/cart?tab=terminal');
  await openTerminal(own.page);
  await visit('/users');
  for (const [project, role] of [
    ['blog', 'deployer'],
    ['default', 'none'],
  ] as const) {
    await button(rowOf(page, 'bob'), 'Change role').click();
    await dialog.getByLabel('In', { exact: true }).selectOption(project);
    await dialog.getByLabel('Role', { exact: true }).selectOption(role);
    await confirm(page, 'Change', 'Roles of bob');
    await own.page.getByText('Your roles have changed').waitFor();
  }
  t.deepEqual((await userOf(cluster, 'bob')).Grants, [{ Project: 'blog', Role: 'deployer' }]);
  await own.page.getByText('None of your services has this name').waitFor();
});

test('removing a user ends their pages and shells on all three managers, with a reason', async (scene) => {
  const { t, cluster, page, dialog, visit } = scene;
  await cluster.docker('m1', ...CREATE, 'till', ...ON_M1, 'web:1');
  const shells = async (): Promise<number> => {
    const { Processes } = await cluster.get<{ Processes: string[][] }>('m1', '/containers/till.1/top');
    return Processes.filter((fields) => fields.at(-1) === 'sh').length;
  };
  const tabs = [await join(scene, 'eve', 'operator')];
  for (const manager of MANAGERS.slice(1)) {
    const tab = await openLogin(scene, manager);
    t.true(await logsIn(tab.page, 'eve', FIRST));
    tabs.push(tab);
  }
  for (const tab of tabs) {
    await tab.visit('/services/till?tab=terminal');
    await openTerminal(tab.page);
  }
  await eventually(t, shells, 3);
  await visit('/tokens?tab=logins&q=eve');
  t.is(await page.getByRole('row', { name: /^eve browser .* from \d+\.\d+\.\d+\.\d+/ }).count(), 3);

  await visit('/users');
  await button(rowOf(page, 'eve'), 'Remove').click();
  await dialog.getByText('a browser session as eve').waitFor();
  await confirm(page, 'Remove', 'eve is removed');
  for (const tab of tabs) {
    await tab.page.getByRole('alert').getByText('Your login has ended').waitFor();
    t.false(await logsIn(tab.page, 'eve', FIRST));
  }
  await eventually(t, shells, 0);
  const credentials = await cluster.get<CredentialView[]>('m1', '/shoal/access/credentials');
  t.false(credentials.some(({ Name }) => Name === 'eve'));
});

test('single sign-on: a person acts with the role of their group, until the group loses it', async (scene) => {
  const { t, cluster } = scene;
  await using provider = await startIdentityProvider(hostAddress(cluster.lan), `${urlOf(scene, 'm3')}/`);
  provider.groups.set('sam', ['developers']);
  await cluster.shoal('m1', [
    'sso',
    'set',
    '--issuer',
    provider.issuer,
    '--ca',
    provider.caFile,
    '--client-id=public',
  ]);
  await cluster.shoal('m1', ['sso', 'grant', 'developers', '--role=deployer', '--project=default']);
  await cluster.docker('m1', ...CREATE, 'wiki', ...ON_M1, 'web:1');
  const { page, visit } = await openLogin(scene, 'm3');
  // The provider's own forms load fonts from the internet.
  await page.route(`${provider.issuer}/**`, async (route) => {
    const { href } = await provider.browse(route.request().url(), 'sam');
    await route.fulfill({ status: 303, headers: { location: href } });
  });
  await button(page, 'Use single sign-on').click();
  await button(page, 'Log out').waitFor();
  t.is(await page.getByRole('button', { name: /password/ }).count(), 0);
  await visit('/services/wiki');
  await scale(page, 'wiki', 2);
  t.is(await replicasOf(cluster, 'm1', 'wiki'), 2);
  const { Records } = await cluster.get<AuditView>('m1', '/shoal/audit?object=wiki&action=update');
  t.like(Records, [{ User: 'sso:sam', Result: 'ok' }]);
  await cluster.shoal('m1', ['sso', 'revoke', 'developers', '--project=default']);
  await button(page, 'Scale').waitFor({ state: 'detached' });
});

test('a dialog follows its update across the loss of the leader, and the page stays usable', async (scene) => {
  const { t, cluster } = scene;
  const leader = await cluster.leader('m1');
  const follower = MANAGERS.find((name) => name !== leader) ?? '';
  // The new task becomes healthy only after the leader has died.
  const health = [
    '--health-cmd',
    'test ! "$HOLD" -o -e /go',
    '--health-interval',
    '500ms',
    '--health-start-period',
    '1h',
  ];
  const placed = ['--constraint', `node.hostname==${follower}`, '--update-monitor', '1s'];
  await cluster.shoal('m1', [
    'service',
    'create',
    '--no-resolve-image',
    '--name',
    'front',
    ...placed,
    ...health,
    'web:1',
  ]);
  const { page, visit } = await join(scene, 'lea', 'deployer', follower);
  const dialog = page.getByRole('dialog');
  await visit('/services/front');
  await button(page, 'Change').click();
  await dialog.getByLabel('Environment').fill('HOLD=1');
  await button(dialog, 'Update').click();
  await dialog.getByText('front is being updated').waitFor();
  await cluster.kill(leader);
  await waitFor('the new task is released', async () => {
    const [newest = ''] = await cluster.lines(
      follower,
      'ps',
      '-q',
      '--filter',
      'name=front',
      '--filter',
      'health=starting',
    );
    return await cluster.docker(follower, 'exec', newest, 'sh', '-c', 'test "$HOLD" && touch /go');
  });
  await dialog.getByText('front has converged').waitFor();
  t.not(await cluster.leader(follower), leader);
  t.is((await cluster.get<ServiceJson>(follower, '/services/front')).UpdateStatus?.State, 'completed');
  await button(dialog, 'Close').click();
  await scale(page, 'front', 0);
  t.is(await replicasOf(cluster, follower, 'front'), 0);
  await cluster.start(leader);
});
