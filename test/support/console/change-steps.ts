import type { Locator, Page } from 'playwright-core';
import type { ServiceJson } from '#proto/api/docker.ts';
import { buildWebImage } from '../e2e/web-image.ts';
import { accessibilityViolations } from './browser.ts';
import { button, CREATE, type Scene } from './service-steps.ts';

/** No registry is asked for these names. */
const IMAGES = 'shoal.internal/web';
const LOG = `{"level":"info","ms":9}\n{"level":"warn","ms":1200}\n${Array.from({ length: 2_500 }, (_, at) => at).join('\n')}\n`;

/** Steps of an administrator in a cluster with the one node m1. The last one kills its daemon. */
export const CHANGE_STEPS = [
  changesImage,
  searchesLog,
  readsOlderLines,
  runsJob,
  refusesNames,
  readsTerminalAloud,
  survivesManager,
];

async function changesImage({ t, cluster, page, visit }: Scene): Promise<void> {
  const dialog = page.getByRole('dialog');
  const enter = async (image: string): Promise<void> => {
    await button(page, 'Change').click();
    await dialog.getByLabel('Image').fill(image);
  };
  for (const version of ['1', '2'])
    await cluster.docker('m1', 'tag', await buildWebImage(cluster, 'm1', version), `${IMAGES}:${version}`);
  await cluster.docker('m1', ...CREATE, 'shop', '--update-monitor', '100ms', `${IMAGES}:1`);
  await visit('/services/shop?tab=logs');
  await enter('No <b>image</b>');
  await dialog.getByRole('alert').getByText('is not a valid repository/tag').waitFor();
  t.true(await button(dialog, 'Update').isDisabled());
  await button(dialog, 'Cancel').click();
  await enter(`${IMAGES}:missing`);
  await dialog.getByText(/could not be accessed/).waitFor();
  await button(dialog, 'Update').click();
  await dialog
    .getByText(/No such image/)
    .first()
    .waitFor();
  t.deepEqual(await accessibilityViolations(page), []);
  await button(dialog, 'Close').click();
  await enter(`${IMAGES}:2`);
  await dialog.getByText(`shoal service update --image ${IMAGES}:2 shop`).waitFor();
  await button(dialog, 'Update').click();
  await dialog.getByText('shop has converged').waitFor();
  await button(dialog, 'Close').click();
  await page.getByRole('log').getByText('serving version 2').waitFor();
}

/** Waits until the log begins with this line, and returns all that it shows. */
async function linesFrom(page: Page, first: string): Promise<string[]> {
  const lines = page.getByRole('log').locator('.log-text');
  await lines
    .first()
    .and(page.getByText(first, { exact: true }))
    .waitFor();
  return await lines.allTextContents();
}

async function searchesLog({ t, cluster, page, visit }: Scene): Promise<void> {
  const search = async (kind: string, text: string): Promise<void> => {
    await button(page, kind).click();
    await page.getByRole('searchbox').fill(text);
  };
  // One write, so that more lines than a page has get one time.
  const script = 'printf %s "$0" >/log; cat /log; exec sleep 1d';
  await cluster.docker('m1', ...CREATE, 'noisy', `${IMAGES}:1`, 'sh', '-c', script, LOG);
  await visit('/services/noisy?tab=logs');
  await linesFrom(page, '1500');
  await search('Regex', '^24\\d[05]$|^7$');
  t.is((await linesFrom(page, '7')).length, 21);
  await search('Regex', '([');
  await page.getByText('Unterminated character class').waitFor();
  await search('JSON field', 'ms >= 1000');
  t.is((await linesFrom(page, '{"level":"warn","ms":1200}')).length, 1);
  await search('JSON field', 'level');
  await page.getByText('expected a condition such as level=error').waitFor();
}

async function readsOlderLines({ t, cluster, page, visit }: Scene): Promise<void> {
  await cluster.docker('m1', 'service', 'rm', 'noisy');
  await visit('/services/noisy?tab=logs');
  const lines = await linesFrom(page, '1500');
  for (const first of ['500', '{"level":"info","ms":9}']) {
    await button(page, 'Older lines').click();
    lines.unshift(...(await linesFrom(page, first)));
  }
  t.is(`${lines.join('\n')}\n`, LOG);
}

async function runsJob({ cluster, page, visit }: Scene): Promise<void> {
  const dialog = page.getByRole('dialog');
  const job = [
    '--mode',
    'replicated-job',
    '--restart-condition',
    'none',
    '--label',
    'shoal.schedule=@yearly',
  ];
  await cluster.docker('m1', ...CREATE, 'report', ...job, `${IMAGES}:1`, 'sh', '-c', 'exit 3');
  await visit('/services/report');
  await button(page, 'Run now').click();
  await dialog.getByText('The job report runs now').waitFor();
  await button(dialog, 'Run').click();
  await dialog.getByText(/The job report has failed.*non-zero exit \(3\)/).waitFor();
  await button(dialog, 'Close').click();
}

async function refusesNames({ t, cluster, page, visit }: Scene): Promise<void> {
  const dialog = page.getByRole('dialog');
  const refusal = (text: string): Locator => dialog.getByRole('alert').getByText(text);
  await cluster.shoal('m1', ['user', 'create', 'ann', '--role', 'viewer', '--project', 'default']);
  await visit('/users');
  await button(page, 'Invite a user').click();
  await dialog.getByLabel('Project').selectOption('default');
  await dialog.getByLabel('Name').fill('Ann Lee');
  await refusal('invalid user name').waitFor();
  await dialog.getByLabel('Name').fill('ann');
  await refusal('user ann already exists').waitFor();
  t.true(await button(dialog, 'Invite').isDisabled());
  await button(dialog, 'Cancel').click();
}

async function readsTerminalAloud({ page, visit }: Scene): Promise<void> {
  await visit('/services/shop?tab=terminal');
  await page.getByLabel('Command').fill(`sh -c 'echo "version $VERSION"; exit 4'`);
  await page.getByLabel('Let a screen reader read the output').check();
  await button(page, 'Open terminal').click();
  await page.getByRole('listitem').getByText('version 2').waitFor();
  await page.getByText('exit status 4').waitFor();
  await button(page, 'Close').click();
}

async function survivesManager({ t, cluster, page }: Scene): Promise<void> {
  const dialog = page.getByRole('dialog');
  const unknown = dialog.getByText('it is unknown whether this was done');
  await page.getByLabel('Command').fill('sh');
  await button(page, 'Open terminal').click();
  await page.getByText('connected', { exact: true }).waitFor();
  await page.route(
    '**/services/*/update?*',
    async (route) => {
      await cluster.kill('m1');
      await route.continue();
    },
    { times: 1 },
  );
  await button(page, 'Scale').click();
  await dialog.getByLabel('Tasks').fill('2');
  await button(dialog, 'Scale').click();
  await unknown.waitFor();
  await dialog.getByRole('button', { name: 'Scale', disabled: true }).waitFor();
  await page.getByText('Close this terminal, and open another').waitFor();
  await cluster.start('m1');
  await button(dialog, 'Scale').click();
  await dialog.getByText('2 of 2 tasks running').waitFor();
  t.is((await cluster.get<ServiceJson>('m1', '/services/shop')).Spec.Mode.Replicated?.Replicas, 2);
}
