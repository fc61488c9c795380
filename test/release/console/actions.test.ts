import { randomBytes } from 'node:crypto';
import { mkdirSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { clientOf } from '#deploy/local/cluster.ts';
import { hostAddress } from '#deploy/local/lan.ts';
import type { ListedAlertView } from '#proto/api/alerts.ts';
import type { ServiceJson } from '#proto/api/docker.ts';
import type { StatusView } from '#proto/api/observing.ts';
import type { UseView } from '#proto/api/services.ts';
import type { VolumeView } from '#proto/api/volumes.ts';
import { busyboxContext } from '#test/support/busybox-image.ts';
import { accessibilityViolations, settled } from '#test/support/console/browser.ts';
import { button, CREATE } from '#test/support/console/service-steps.ts';
import { confirm, consoleTests, openTerminal, rowOf } from '#test/support/console/shared-console.ts';
import type { E2eCluster } from '#test/support/e2e/e2e-cluster.ts';
import { WebhookReceiver } from '#test/support/servers/webhook-receiver.ts';
import { eventually, waitFor } from '#test/support/wait-for.ts';

const test = consoleTests({ managers: 1, workers: 0 });

const QUICK = ['--update-monitor', '1s', '--restart-delay', '100ms', '--stop-signal', 'SIGKILL'];

async function bytesIn(cluster: E2eCluster, service: string, secret: string): Promise<Buffer> {
  const text = await cluster.docker('m1', 'exec', `${service}.1`, 'base64', `/run/secrets/${secret}`);
  return Buffer.from(text, 'base64');
}

function serviceOf(cluster: E2eCluster, name: string): Promise<ServiceJson> {
  return cluster.get('m1', `/services/${name}`);
}

test('secrets: random bytes and a pasted key reach the task unchanged', async ({
  t,
  cluster,
  page,
  dialog,
  visit,
}) => {
  const upload = async (): Promise<Buffer> => {
    const buffer = Buffer.concat([randomBytes(200_000), Buffer.from('\r\n')]);
    await dialog.getByLabel('Or a file').setInputFiles({ name: 'key.bin', mimeType: 'text/plain', buffer });
    return buffer;
  };
  await visit('/secrets');
  await button(page, 'Create a secret').click();
  await dialog.getByLabel('Name').fill('key');
  t.deepEqual(await accessibilityViolations(page), []);
  const created = await upload();
  await confirm(page, 'Create', 'The secret key is created');
  await cluster.docker('m1', ...CREATE, 'reader', '--secret', 'key', ...QUICK, 'web:1');
  t.true((await waitFor('the task runs', () => bytesIn(cluster, 'reader', 'key'))).equals(created));

  await button(rowOf(page, 'key'), 'Rotate').click();
  const rotated = await upload();
  await confirm(page, 'Rotate', 'key has the new value');
  t.true((await bytesIn(cluster, 'reader', 'key')).equals(rotated));

  const pem = '-----BEGIN KEY-----\r\nMIIß\n\tAB \r\n-----END KEY-----\n';
  await page.context().grantPermissions(['clipboard-write', 'clipboard-read']);
  await page.evaluate((text) => navigator.clipboard.writeText(text), pem);
  await button(rowOf(page, 'key'), 'Rotate').click();
  await dialog.getByLabel('New value').press('Control+V');
  await dialog.getByText(`${Buffer.byteLength(pem)} bytes, with a line break at the end`).waitFor();
  await confirm(page, 'Rotate', 'key has the new value');
  t.is((await bytesIn(cluster, 'reader', 'key')).toString(), pem);
});

test('secrets: a new one goes to the chosen project, and a taken name is refused', async ({
  t,
  cluster,
  page,
  dialog,
  visit,
}) => {
  await cluster.shoal('m1', ['project', 'create', 'blog']);
  await cluster.shoal('m1', ['secret', 'create', 'smtp', '-', '--project', 'blog'], 'x');
  await visit('/secrets');
  await button(page, 'Create a secret').click();
  await dialog.getByLabel('Value').fill('typed');
  await dialog.getByLabel('Name').fill('smtp');
  await dialog.getByText('Choose a project.').waitFor();
  await dialog.getByLabel('Project').selectOption('blog');
  await dialog
    .getByRole('alert')
    .getByText(/smtp.* exists/)
    .waitFor();
  await dialog.getByLabel('Name').fill('imap');
  await confirm(page, 'Create', 'is created');
  const secrets = await cluster.get<UseView[]>('m1', '/shoal/secrets');
  t.deepEqual(
    secrets.flatMap(({ Name, Project }) => (Project === 'blog' ? Name : [])),
    ['imap', 'smtp'],
  );
});

test('secrets: a rotation whose service fails ends in red, and the old value is back', async ({
  t,
  cluster,
  page,
  dialog,
  visit,
}) => {
  await cluster.shoal('m1', ['secret', 'create', 'pin', '-'], 'good');
  const script = 'grep -q good /run/secrets/pin && exec sleep 1d';
  await cluster.docker('m1', ...CREATE, 'picky', '--secret', 'pin', ...QUICK, 'web:1', 'sh', '-c', script);
  await waitFor('the task runs', () => bytesIn(cluster, 'picky', 'pin'));
  await visit('/secrets');
  await button(rowOf(page, 'pin'), 'Rotate').click();
  await dialog.getByLabel('New value').fill('bad');
  await button(dialog, 'Rotate').click();
  await dialog.getByRole('alert').getByText('The rotation was undone').waitFor();
  await dialog.getByRole('alert').getByText('It was rolled back').waitFor();
  t.is(await dialog.locator('.tone-good').count(), 0);
  t.is((await bytesIn(cluster, 'picky', 'pin')).toString(), 'good');
});

test('stack: a plan from before a hotfix is refused, and a new one is followed to its end', async ({
  t,
  cluster,
  page,
  dialog,
  visit,
}) => {
  const file = join(busyboxContext(join(cluster.folder, 'shop'), 'ENV PATH=/bin\n'), 'compose.yaml');
  const deploy = async (web: number, db: number): Promise<void> => {
    const service = (version: number): object => ({
      ...{ build: '.', command: 'sleep 1d', restart: 'always', stop_signal: 'SIGKILL' },
      ...{ environment: { V: `${version}` }, deploy: { update_config: { monitor: '1s' } } },
    });
    writeFileSync(file, JSON.stringify({ services: { web: service(web), db: service(db) } }));
    await cluster.shoal('m1', ['deploy', '--yes', '--file', file]);
  };
  const versions = (): Promise<string[]> =>
    Promise.all(
      ['web', 'db'].map((name) => cluster.docker('m1', 'exec', `shop_${name}.1`, 'sh', '-c', 'echo $V')),
    );
  await deploy(1, 1);
  await deploy(2, 1);
  await visit('/stacks/shop');
  await button(page, 'Roll back').click();
  await dialog.getByText('Back to').waitFor();
  await deploy(3, 3);
  await button(dialog, 'Roll back').click();
  await dialog
    .getByRole('alert')
    .getByText(/has changed/)
    .waitFor();
  t.deepEqual(await versions(), ['3', '3']);

  await button(dialog, 'Cancel').click();
  await button(page, 'Roll back').click();
  await dialog.getByText(/^shop_db (gets|stops)/).waitFor();
  await button(dialog, 'Roll back').click();
  await dialog.locator('.notice.tone-good').getByText('Deployment 4').waitFor();
  t.deepEqual(await versions(), ['2', '1']);
});

test('service: a rollback names image and replicas, and is refused after a restart', async ({
  t,
  cluster,
  page,
  dialog,
  visit,
}) => {
  await cluster.docker('m1', 'tag', 'web:1', 'web:2');
  await cluster.docker('m1', ...CREATE, 'api', ...QUICK, 'web:1');
  await cluster.shoal('m1', [
    'service',
    'update',
    '--no-resolve-image',
    '--image',
    'web:2',
    '--replicas',
    '2',
    'api',
  ]);
  await visit('/services/api?tab=revisions');
  await button(page, 'Roll back').click();
  await dialog.getByText(/api will run 1 task, and 1 task will be replaced|api stops/).waitFor();
  await dialog.locator('ins', { hasText: 'web:1' }).waitFor();
  await confirm(page, 'Roll back', 'api has converged: 1 of 1 task running');
  t.regex((await serviceOf(cluster, 'api')).Spec.TaskTemplate.ContainerSpec.Image, /^web:1/);

  await button(page, 'Restart').click();
  await confirm(page, 'Restart', 'api has converged');
  await page.getByText('All tasks are replaced').waitFor();
  await button(page, 'Roll back').click();
  await dialog.getByRole('alert').getByText('The last change was a restart').waitFor();
  t.true(await button(dialog, 'Roll back').isDisabled());
});

test('alerts: an open alert shows the present figures of its problem', async ({
  t,
  cluster,
  page,
  visit,
}) => {
  await using receiver = await WebhookReceiver.listen(hostAddress(cluster.lan));
  await cluster.shoal('m1', ['alert', 'add', 'ops', receiver.urlOf('/alerts')]);
  await cluster.docker(
    'm1',
    ...CREATE,
    'homeless',
    '--replicas',
    '2',
    '--constraint',
    'node.labels.a==b',
    'web:1',
  );
  await visit('/alerts');
  await page.getByRole('link', { name: /homeless.* 0 of 2/ }).waitFor();
  await cluster.docker('m1', 'service', 'scale', '--detach', 'homeless=7');
  await page.getByRole('link', { name: /homeless.* 0 of 7/ }).waitFor();
  const alerts = await cluster.get<ListedAlertView[]>('m1', '/shoal/alerts');
  t.is(alerts.filter(({ Name }) => Name === 'homeless').length, 1);
  t.is(
    receiver.messagesTo('/alerts').filter((message) => JSON.stringify(message).includes('homeless')).length,
    1,
  );
  await cluster.shoal('m1', ['alert', 'rm', 'ops']);
});

test('audit: a terminal is found by its service, and pages neither repeat nor skip a record', async ({
  t,
  cluster,
  page,
  visit,
}) => {
  await cluster.docker('m1', ...CREATE, 'shell', 'web:1');
  await visit('/services/shell?tab=terminal');
  await openTerminal(page);
  await visit('/audit?object=shell&action=exec');
  await page.getByRole('row', { name: /container\.exec shell\.1\./ }).waitFor();

  const names = Array.from({ length: 230 }, (_, at) => `file-${at}`);
  const client = clientOf(cluster.node('m1'));
  // At once, so that many records have one time.
  await Promise.all(
    names.map((Name) => client.call('POST', '/configs/create', { body: { Name, Data: 'eA==' } })),
  );
  await visit('/audit?action=config.create');
  const shown = page.getByRole('link', { name: /^file-/ });
  const seen = await shown.allTextContents();
  for (const older = page.getByRole('link', { name: 'Older records' }); await older.isVisible();) {
    await older.click();
    await settled(page);
    seen.push(...(await shown.allTextContents()));
  }
  t.deepEqual(seen.sort(), names.sort());
});

test('backups: an absent repository is a failed check and a failed backup, and no loss', async ({
  t,
  cluster,
  page,
  dialog,
  visit,
}) => {
  const [repository, password] = [join(cluster.folder, 'backups'), join(cluster.folder, 'password')];
  const volume = (): Promise<VolumeView> => cluster.get('m1', '/shoal/volumes/posts');
  mkdirSync(repository);
  writeFileSync(password, 'correct horse');
  await cluster.docker('m1', ...CREATE, 'blog', '--mount', 'src=posts,dst=/data', 'web:1');
  await eventually(t, async () => (await volume()).State, 'ready');
  await cluster.shoal('m1', [
    'backup',
    'enable',
    repository,
    '--schedule=@yearly',
    `--password-file=${password}`,
  ]);
  const { LastBackup } = await volume();
  renameSync(repository, `${repository}-away`);
  t.is((await cluster.tryShoal('m1', ['backup', 'verify'])).code, 1);

  await visit('/volumes');
  await rowOf(page, 'posts').getByText('check failed').waitFor();
  await visit('/volumes/posts');
  await page.getByRole('alert').getByText('The last check of its repository has failed').waitFor();
  t.is(await page.getByText(/Backups last checked|^never/).count(), 0);
  await button(page, 'Back up').click();
  await button(dialog, 'Back up').click();
  await dialog.getByRole('alert').getByText('The backup was not completed').waitFor();
  await page.locator('.page-header').getByText('backup failed').waitFor();
  t.truthy(LastBackup);
  t.deepEqual((await volume()).LastBackup, LastBackup);
  t.notRegex(JSON.stringify(await cluster.get<StatusView>('m1', '/shoal/status')), /restic forget/);
});
