import type { ExecutionContext } from 'ava';
import type { Page } from 'playwright-core';
import { clientOf } from '#deploy/local/cluster.ts';
import type { CodeView } from '#proto/api/access.ts';
import type { ServiceJson } from '#proto/api/docker.ts';
import type { E2eCluster } from '../e2e/e2e-cluster.ts';
import { waitFor } from '../wait-for.ts';
import type { ConsolePage } from './browser.ts';

export interface Scene extends ConsolePage {
  readonly t: ExecutionContext;
  readonly cluster: E2eCluster;
}

export const CREATE = ['service', 'create', '--detach', '--no-resolve-image', '--name'];
const MARKUP = '<img src=x onerror=alert(1)>';
const CRASH = `printf '\\033[31mSMTP_URL is missing ${MARKUP}\\n' >&2; exit 1`;
const CRASH_SHOWN = `SMTP_URL is missing ${MARKUP}`;

/** Steps on the pages of services. They need the image `web:1` and an administrator `ann`, and end with a viewer's login. */
export const SERVICE_STEPS = [
  findsCrash,
  readsRemovedLog,
  followsLog,
  usesShell,
  changesAndRollsBack,
  onlyLooks,
];

export function button(within: Pick<Page, 'getByRole'>, name: string): ReturnType<Page['getByRole']> {
  return within.getByRole('button', { name, exact: true });
}

function openTab(page: Page, name: string): Promise<void> {
  return page.getByRole('navigation', { name: 'Sections' }).getByRole('link', { name }).click();
}

async function logInAsViewer({ cluster, page }: Scene): Promise<void> {
  const body = { Name: 'vic', Grants: [{ Project: '*', Role: 'viewer' }] };
  const { Code } = await clientOf(cluster.node('m1')).call<CodeView>('POST', '/shoal/access/users', { body });
  await button(page, 'Log out').click();
  await button(page, 'Invitation').click();
  await page.getByRole('textbox', { name: 'Invitation' }).fill(Code);
  await page.getByLabel('New password').fill('a password for this test');
  await button(page, 'Log in').click();
  await button(page, 'Log out').waitFor();
}

/** It takes one click from the overview. */
async function findsCrash({ cluster, page, visit }: Scene): Promise<void> {
  await cluster.docker('m1', ...CREATE, 'mailer', '--restart-delay', '1ms', 'web:1', 'sh', '-c', CRASH);
  await cluster.docker('m1', ...CREATE, 'shop', '--env', 'COLOUR=blue', '--update-monitor', '100ms', 'web:1');
  await visit('/');
  await page.getByRole('link', { name: /service mailer keeps failing/ }).click();
  await page.getByRole('region', { name: 'Problem' }).getByText(CRASH_SHOWN).waitFor();
}

async function readsRemovedLog({ t, cluster, page }: Scene): Promise<void> {
  await cluster.docker('m1', 'service', 'rm', 'mailer');
  await waitFor('its containers are removed', async () => {
    const containers = await cluster.get<readonly { Names: string[] }[]>('m1', '/containers/json?all=1');
    return !containers.some(({ Names }) => Names.join().includes('mailer'));
  });
  await page.reload();
  const log = page.getByRole('log', { name: 'Log', exact: true });
  await log.getByText(CRASH_SHOWN).first().waitFor();
  t.is(await log.locator('img').count(), 0);
}

async function followsLog({ t, cluster, page, visit }: Scene): Promise<void> {
  await visit('/services/shop?tab=logs');
  const log = page.getByRole('log');
  await log.getByText('serving version 1').waitFor();
  await cluster.docker('m1', 'exec', 'shop.1', 'sh', '-c', 'echo a new order >/proc/1/fd/1');
  await log.getByText('a new order').waitFor();
  t.deepEqual(await log.locator('.log-text').allInnerTexts(), ['serving version 1', 'a new order']);
  await page.getByRole('searchbox', { name: 'Search the lines' }).fill('ORDER');
  await log.getByText('serving version 1').waitFor({ state: 'detached' });
  t.is(await log.locator('mark').textContent(), 'order');
  t.regex(page.url(), /tab=logs&q=ORDER$/);
}

async function usesShell({ t, cluster, page }: Scene): Promise<void> {
  const open = async (): Promise<void> => {
    await button(page, 'Open terminal').click();
    await page.getByText('connected', { exact: true }).waitFor();
  };
  const shells = async (): Promise<number> => {
    const { Processes } = await cluster.get<{ Processes: string[][] }>('m1', '/containers/shop.1/top');
    return Processes.filter((fields) => fields.at(-1) === 'sh').length;
  };
  await openTab(page, 'Terminal');
  await open();
  await page.keyboard.type('echo is $COLOUR; exit 7\n');
  await page.getByText('is blue').waitFor();
  await page.getByText('exit status 7').waitFor();
  await button(page, 'Close').click();
  await open();
  await waitFor('the shell runs', async () => (await shells()) === 1);
  await page.keyboard.press('Shift+Tab');
  t.is(await page.locator(':focus').textContent(), 'Close');
  await page.keyboard.press('Enter');
  await waitFor('the shell is hung up', async () => (await shells()) === 0);
}

async function changesAndRollsBack({ t, cluster, page }: Scene): Promise<void> {
  const dialog = page.getByRole('dialog');
  const confirm = async (name: string, State: string, Env: readonly string[]): Promise<void> => {
    await button(dialog, name).click();
    await button(dialog, 'Close').click();
    const service = (): Promise<ServiceJson> => cluster.get('m1', '/services/shop');
    await waitFor(`the update is ${State}`, async () => (await service()).UpdateStatus?.State === State);
    t.deepEqual((await service()).Spec.TaskTemplate.ContainerSpec.Env, Env);
  };
  await button(page, 'Change').click();
  await dialog.getByLabel('Environment').fill(`COLOUR=${MARKUP}`);
  await dialog.getByText(`shoal service update --env-add 'COLOUR=${MARKUP}' shop`).waitFor();
  await confirm('Update', 'completed', [`COLOUR=${MARKUP}`]);
  await openTab(page, 'Revisions');
  await page.locator('ins', { hasText: MARKUP }).waitFor();
  await page.getByText('by ann').waitFor();
  await button(page, 'Roll back').click();
  await dialog.locator('ins', { hasText: 'COLOUR=blue' }).waitFor();
  await dialog.getByText('shoal service rollback shop').waitFor();
  await confirm('Roll back', 'rollback_completed', ['COLOUR=blue']);
}

async function onlyLooks(scene: Scene): Promise<void> {
  const { t, page, visit } = scene;
  await logInAsViewer(scene);
  await visit('/services/shop?tab=revisions');
  await page.getByRole('heading', { name: 'Revision 1' }).waitFor();
  t.deepEqual(await page.getByRole('main').getByRole('button').allInnerTexts(), []);
  const tabs = await page.getByRole('navigation', { name: 'Sections' }).getByRole('link').allInnerTexts();
  t.deepEqual(tabs, ['Overview', 'Charts', 'Requests', 'Connections', 'Revisions']);
  // The console's own client sends them, so that the requests have the viewer's session.
  const statusOf = (method: string, path: string): Promise<unknown> =>
    page.evaluate(`import('/assets/deploy/console/client/api.js')
      .then(({ send }) => send({ method: '${method}', path: '${path}' })).then(() => 200, (error) => error.status)`);
  t.is(await statusOf('GET', '/services/shop'), 200);
  t.is(await statusOf('POST', '/shoal/services/shop/rollback?revision=1'), 403);
  t.is(await statusOf('POST', '/containers/shop.1/exec'), 403);
  t.is(await statusOf('GET', '/shoal/logs?name=shop'), 403);
}
