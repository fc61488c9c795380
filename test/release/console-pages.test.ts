import test from 'ava';
import {
  accessibilityViolations,
  cutOffElements,
  launchBrowser,
  openAsAdministrator,
  PHONE,
} from '#test/support/console/browser.ts';
import { BROKEN_OBJECTS, eachPage } from '#test/support/console/pages.ts';
import { breakSample, deploySample, SAMPLE_NODES } from '#test/support/console/sample-cluster.ts';
import { withCluster } from '#test/support/e2e/e2e-cluster.ts';

test('console: every page is accessible and complete, light on a desktop and dark on a phone', (t) =>
  withCluster(t, SAMPLE_NODES, async (cluster) => {
    await deploySample(cluster);
    await breakSample(cluster);
    await using browser = await launchBrowser(cluster);
    for (const look of [{}, { ...PHONE, isDark: true }]) {
      const tab = await openAsAdministrator(browser, cluster.node('m1'), look);
      const faults: string[] = [];
      for await (const address of eachPage(tab, BROKEN_OBJECTS)) {
        const missing = await tab.page
          .getByText(/^(Not found|This page cannot be shown|The request has failed)$/)
          .allTextContents();
        const found = [
          ...missing,
          ...(await accessibilityViolations(tab.page)),
          ...(await cutOffElements(tab.page)),
        ];
        faults.push(...found.map((fault) => `${address}: ${fault}`));
      }
      t.deepEqual([...faults, ...tab.errors], []);
      await tab.page.close();
    }
  }));
