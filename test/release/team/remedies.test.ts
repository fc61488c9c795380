import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import type { Page } from 'playwright-core';
import { hostAddress } from '#deploy/local/lan.ts';
import {
  accessibilityViolations,
  launchBrowser,
  openAsAdministrator,
} from '../../support/console/browser.ts';
import { installDatabaseImage } from '../../support/databases/database-image.ts';
import { POSTGRES } from '../../support/databases/databases.ts';
import { nextCopy } from '../../support/databases/standby-copies.ts';
import { type E2eCluster, withCluster } from '../../support/e2e/e2e-cluster.ts';
import { deployShop, pageOf, SHOP_HOST, writeShop } from '../../support/e2e/shop.ts';
import { buildWebImage } from '../../support/e2e/web-image.ts';
import { WebhookReceiver } from '../../support/servers/webhook-receiver.ts';
import { waitFor } from '../../support/wait-for.ts';

/** With this variable, the test leaves pictures of its dialogs in that folder. */
const PICTURES = process.env['SHOAL_TEST_PICTURES'];

test.serial('from the overview, two clicks roll a deployment back, and two fail a database over', (t) =>
  withCluster(t, { managers: 1, workers: 2 }, async (cluster) => {
    await installDatabaseImage(cluster, [POSTGRES]);
    await using receiver = await WebhookReceiver.listen(hostAddress(cluster.lan));
    await cluster.shoal('m1', ['alert', 'add', 'deploys', receiver.urlOf('/'), '--deployments']);
    const deploy = (version: string, message: string): Promise<string> =>
      deployShop(
        cluster,
        writeShop(join(cluster.folder, 'shop'), version, { 'shoal.volume.standby': '3s' }),
        '--message',
        message,
      );
    await deploy('one', 'Open the shop');
    await deploy('broken', 'Read the settings');
    await query(cluster, 'create table orders (id int)');
    await using browser = await launchBrowser(cluster);
    const { page, errors, visit } = await openAsAdministrator(browser, cluster.node('m1'));

    const rollback = await remedy(t, page, 'Roll back shop', 'Roll back');
    t.regex(rollback, /Deployment 2 · Read the settings · unix:\w+ · .*Deployment 1 · Open the shop/s);
    await waitFor('the first version answers', async () =>
      (await pageOf(cluster, SHOP_HOST)).startsWith('one'),
    );
    const ended = (): string[] =>
      receiver.calls.flatMap(({ body }) => JSON.parse(body).data.Deployment?.Deployment ?? []);
    await waitFor('the receiver has all deployments', () => ended().length >= 3);
    t.deepEqual(ended(), [1, 2, 3]);

    const starts = await countStarts(cluster);
    const { Node: target } = await nextCopy(cluster, 'shop_data');
    await cluster.kill(target === 'w1' ? 'w2' : 'w1');
    await visit('/');
    t.regex(
      await remedy(t, page, 'Fail over shop_data', 'Fail over'),
      new RegExp(`shop_db starts on ${target}, with the data of the standby copy`),
    );
    t.true((await countStarts(cluster)) >= starts, 'the rows are there');
    t.deepEqual(errors, []);
  }),
);

test.serial('the console shows a preview, and removes it', (t) =>
  withCluster(t, { managers: 1, workers: 1 }, async (cluster) => {
    await installDatabaseImage(cluster, [POSTGRES]);
    await cluster.shoal('m1', ['project', 'update', 'default', '--preview-domain', 'preview.test']);
    await deployShop(cluster, writeShop(join(cluster.folder, 'shop'), 'one'), '--preview', '<b>Feat</b>');
    await using browser = await launchBrowser(cluster);
    const { page, visit } = await openAsAdministrator(browser, cluster.node('m1'));
    await visit('/stacks');
    const row = page.getByRole('row', { name: /preview of shop: <b>Feat<\/b>.*https:.*in 7 d/ });
    await row.waitFor();
    await picture(page, 'stacks');
    await row.getByRole('link').first().click();
    await remedy(t, page, 'Remove', 'Remove');
    await waitFor(
      'its data is gone',
      async () => (await cluster.lines('w1', 'volume', 'ls', '-q')).length === 0,
    );
  }),
);

test.serial('the console has a box for the danger of a rollback, and of a second replica', (t) =>
  withCluster(t, { managers: 1, workers: 0 }, async (cluster) => {
    await buildWebImage(cluster, 'm1', '1');
    const file = join(cluster.folder, 'compose.yaml');
    for (const name of ['first', 'second']) {
      const services = { db: { image: 'web:1', restart: 'always', volumes: [`${name}:/data`] } };
      writeFileSync(file, JSON.stringify({ services, volumes: { [name]: {} } }));
      await cluster.shoal('m1', ['deploy', '--observe=0s', '--accept=data-left:db', '-f', file, 'shop']);
    }
    await using browser = await launchBrowser(cluster);
    const { page, errors, visit } = await openAsAdministrator(browser, cluster.node('m1'));
    const dialog = page.getByRole('dialog');
    const confirmAfterBoxes = async (name: string, dangers: readonly string[]): Promise<void> => {
      for (const danger of dangers) {
        const box = dialog.getByRole('checkbox', { name: `Accept the danger ${danger}` });
        await box.waitFor();
        t.true(await dialog.getByRole('button', { name }).isDisabled());
        await box.check();
      }
      await dialog.getByRole('button', { name }).click();
      await dialog.getByRole('button', { name: 'Close' }).click();
    };
    const inspect = (format: string) => cluster.docker('m1', 'service', 'inspect', '-f', format, 'shop_db');

    await visit('/stacks/shop?deployment=1');
    await page.getByRole('button', { name: 'Roll back to this' }).click();
    await confirmAfterBoxes('Roll back', ['old-data:db', 'data-left:db']);
    await cluster.shoal('m1', ['stack', 'wait', 'shop']);
    t.is(await inspect('{{(index .Spec.TaskTemplate.ContainerSpec.Mounts 0).Source}}'), 'shop_first');

    await visit('/services/shop_db');
    await page.getByRole('button', { name: 'Scale' }).click();
    await dialog.getByLabel('Tasks', { exact: true }).fill('2');
    await dialog.getByText('corrupts a database').waitFor();
    await confirmAfterBoxes('Scale', ['second-writer']);
    t.is(await inspect('{{.Spec.Mode.Replicated.Replicas}}'), '2');
    t.deepEqual(errors, []);
  }),
);

async function picture(page: Page, name: string): Promise<void> {
  if (PICTURES) await page.screenshot({ path: join(PICTURES, `${name}.png`), animations: 'disabled' });
}

/** Clicks the button, and the one of its dialog. Returns the dialog's text. */
async function remedy(t: ExecutionContext, page: Page, label: string, confirm: string): Promise<string> {
  const [dialog, button] = [
    page.getByRole('dialog'),
    page.getByRole('button', { name: label, exact: true }).first(),
  ];
  await button.waitFor();
  await picture(page, `${label} 1`);
  await button.click();
  await dialog.getByRole('button', { name: confirm, disabled: false }).waitFor();
  t.deepEqual(await accessibilityViolations(page), []);
  await picture(page, `${label} 2`);
  const text = (await dialog.textContent()) ?? '';
  await dialog.getByRole('button', { name: confirm }).click();
  await dialog.getByRole('button', { name: 'Close' }).waitFor();
  await page.keyboard.press('Escape');
  return text;
}

function query(cluster: E2eCluster, sql: string): Promise<string> {
  return cluster.shoal('m1', ['service', 'exec', 'shop_db', '--', 'psql', '-XqAt', '-c', sql]);
}

async function countStarts(cluster: E2eCluster): Promise<number> {
  return Number(await waitFor('the database answers', () => query(cluster, 'select count(*) from starts')));
}
