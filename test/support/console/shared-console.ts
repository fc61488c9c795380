import test from 'ava';
import type { Browser, Locator, Page } from 'playwright-core';
import { type E2eOpts, OpenCluster } from '../e2e/e2e-cluster.ts';
import { buildWebImage } from '../e2e/web-image.ts';
import { launchBrowser, openAsAdministrator } from './browser.ts';
import { button, type Scene } from './service-steps.ts';

export interface SharedScene extends Scene {
  readonly browser: Browser;
  readonly dialog: Locator;
}

const TEST_MS_MAX = 15 * 60_000;

/**
 * Returns the function that declares the tests of a file. They share a cluster, which has the image `web:1` and lets members use managers, and a browser. Each
 * gets a new tab of an administrator on m1. Their objects stay, so each test uses names of its own.
 */
export function consoleTests(
  opts: E2eOpts,
): (title: string, run: (scene: SharedScene) => Promise<void>) => void {
  let open: OpenCluster | undefined;
  let browser: Browser | undefined;
  test.after.always(async (t) => {
    await browser?.[Symbol.asyncDispose]();
    t.deepEqual((await open?.remove()) ?? [], [], 'nothing of the cluster is left');
  });
  return (title, run) =>
    test.serial(title, async (t) => {
      t.timeout(TEST_MS_MAX);
      open ??= await OpenCluster.start(opts);
      const shared = open;
      await shared.run(t, async (cluster) => {
        if (browser === undefined) {
          await buildWebImage(cluster, 'm1', '1');
          await cluster.shoal('m1', ['project', 'update', 'default', '--allow', 'managers']);
        }
        browser ??= await launchBrowser(shared.local);
        const tab = await openAsAdministrator(browser, cluster.node('m1'));
        const tabs = browser.contexts.bind(browser);
        try {
          await run({ t, cluster, browser, dialog: tab.page.getByRole('dialog'), ...tab });
          // Tests stop daemons, and end logins.
          t.deepEqual(
            tab.errors.filter((error) => !/net::ERR_|WebSocket/.test(error)),
            [],
          );
        } catch (error) {
          for (const page of tabs().flatMap((each) => each.pages()))
            t.log((await page.locator('main, dialog').allInnerTexts()).join(' ').replace(/\s+/g, ' '));
          throw error;
        } finally {
          for (const each of tabs()) await each.close();
        }
      });
    });
}

/** Confirms the open dialog, waits until it shows this result, and closes it. */
export async function confirm(page: Page, label: string, result: string | RegExp): Promise<void> {
  const dialog = page.getByRole('dialog');
  await button(dialog, label).click();
  await dialog.getByRole('status').getByText(result).waitFor();
  await button(dialog, 'Close').click();
}

export function rowOf(page: Page, name: string): Locator {
  return page.getByRole('row').filter({ has: page.getByRole('cell', { name, exact: true }) });
}

/** Opens a shell in a task of the service whose tab `terminal` is shown. */
export async function openTerminal(page: Page): Promise<void> {
  await button(page, 'Open terminal').click();
  await page.getByText('connected', { exact: true }).waitFor();
}
