import { createRequire } from 'node:module';
import { join } from 'node:path';
import type { AxeResults } from 'axe-core';
import { type Browser, chromium, type Page } from 'playwright-core';
import type { LocalCluster } from '#deploy/local/cluster.ts';
import { enableConsole, linkTo } from '#deploy/local/console.ts';
import type { LocalNode } from '#deploy/local/daemon.ts';
import { addNode, namespaceOf, removeNode, runCommand } from '#deploy/local/lan.ts';
import { PATIENCE_MS } from '../wait-for.ts';

interface PageOpts {
  /** Sent with every request. Without it, the page shows the login. */
  readonly token?: string;
  readonly width?: number;
  readonly height?: number;
  readonly isDark?: boolean;
  /** Pixels of a screenshot for each of the page. */
  readonly scale?: number;
}

export interface ConsolePage {
  readonly page: Page;
  /** Uncaught errors and violations of the content policy so far. A test expects none. */
  readonly errors: readonly string[];
  /** Shows an address such as `/services/web?tab=logs`, and waits until its data has arrived. */
  visit(address: string): Promise<void>;
}

export const PHONE = { width: 390, height: 844 };

/** It resolves no names, so it can reach nothing but the addresses that a test gives it. */
const ARGS = ['--disable-gpu', '--no-proxy-server', '--host-resolver-rules=MAP *.* ~NOTFOUND, EXCLUDE 1*'];
const LAPTOP = 'browser';

/**
 * Starts Debian's Chromium. It aborts its requests whenever an address of its machine changes, as when another test starts a
 * cluster. So tests give it their cluster, in whose network it gets a namespace of its own, until it is disposed of.
 */
export async function launchBrowser(cluster?: LocalCluster): Promise<Browser> {
  if (cluster === undefined)
    return await chromium.launch({ executablePath: '/usr/bin/chromium', args: ARGS });
  const { lan, name, nodes } = cluster;
  const namespace = namespaceOf(name, LAPTOP);
  await using stack = new AsyncDisposableStack();
  stack.defer(() => removeNode(lan, name, LAPTOP, nodes.length + 1));
  await addNode(lan, name, LAPTOP, nodes.length + 1);
  // The link's IPv6 address would become valid a second later, which is a change, too.
  await runCommand(['ip', 'netns', 'exec', namespace, 'sysctl', '-qew', 'net.ipv6.conf.eth0.disable_ipv6=1']);
  const env = { ...process.env, SHOAL_BROWSER_NAMESPACE: namespace };
  const browser = await chromium.launch({
    executablePath: join(import.meta.dirname, 'chromium'),
    args: ARGS,
    env,
    // Playwright would end the process before its cluster is removed.
    handleSIGINT: false,
  });
  stack.defer(() => browser.close());
  const running = stack.move();
  return Object.assign(browser, { [Symbol.asyncDispose]: () => running.disposeAsync() });
}

/** Returns a new tab, with cookies of its own, for the console at `url`, such as `https://10.0.0.1:2443`. */
export async function openConsole(browser: Browser, url: string, opts: PageOpts = {}): Promise<ConsolePage> {
  const { token, width = 1440, height = 900, isDark, scale = 1 } = opts;
  const page = await browser.newPage({
    ignoreHTTPSErrors: true,
    viewport: { width, height },
    deviceScaleFactor: scale,
    colorScheme: isDark ? 'dark' : 'light',
    extraHTTPHeaders: token === undefined ? {} : { authorization: `Bearer ${token}` },
  });
  page.setDefaultTimeout(PATIENCE_MS);
  const errors: string[] = [];
  page.on('pageerror', (error) => errors.push(error.stack ?? error.message));
  page.on('console', (message) => {
    // Browsers log every reply from status 400, also those that a view expects.
    if (message.type() === 'error' && !message.text().includes('status of')) errors.push(message.text());
  });
  const visit = async (address: string): Promise<void> => {
    await page.goto(`${url}/#${address}`);
    await settled(page);
  };
  return { page, errors, visit };
}

/** Turns the HTTPS port on, and returns a tab with the overview, logged in as `shoal console` does on this manager. */
export async function openAsAdministrator(
  browser: Browser,
  manager: LocalNode,
  opts: PageOpts = {},
): Promise<ConsolePage> {
  await enableConsole(manager);
  const link = await linkTo(manager);
  const tab = await openConsole(browser, new URL(link).origin, opts);
  await tab.page.goto(link);
  await settled(tab.page);
  return tab;
}

/** Waits until the page has a heading, and nothing stands for missing data. */
export async function settled(page: Page): Promise<void> {
  await page.evaluate(() => new Promise((resolve) => requestAnimationFrame(() => setTimeout(resolve))));
  await page.locator('body:has(h1):not(:has(.skeleton))').waitFor();
}

/** Returns the serious and critical violations that axe-core finds, one line for each element. */
export async function accessibilityViolations(page: Page): Promise<string[]> {
  const { source } = createRequire(import.meta.url)('axe-core') as { readonly source: string };
  if (!(await page.evaluate(() => 'axe' in window))) await page.evaluate(source);
  const { violations } = await page.evaluate<AxeResults>('axe.run({ resultTypes: ["violations"] })');
  return violations
    .filter(({ impact }) => impact === 'serious' || impact === 'critical')
    .flatMap(({ id, nodes }) => nodes.map(({ html, failureSummary }) => `${id}: ${html}: ${failureSummary}`));
}

/** Returns the elements that reach beyond the window, or beyond an ancestor that hides the rest and does not scroll. */
export function cutOffElements(page: Page): Promise<string[]> {
  return page.evaluate(() => {
    const isCut = (element: Element): boolean => {
      const { left, right, width } = element.getBoundingClientRect();
      if (width === 0 || element.closest('.unseen, .xterm, .uplot, svg') !== null) return false;
      for (let box = element.parentElement; box !== null; box = box.parentElement) {
        const { overflowX } = getComputedStyle(box);
        if (overflowX === 'auto' || overflowX === 'scroll') return false;
        if (overflowX !== 'visible' && right > box.getBoundingClientRect().right + 1) return true;
      }
      return left < -1 || right > document.documentElement.clientWidth + 1;
    };
    const cut = [...document.body.querySelectorAll('*')]
      .filter(isCut)
      .map(({ outerHTML }) => outerHTML.slice(0, 120));
    const { scrollWidth, clientWidth } = document.documentElement;
    return scrollWidth > clientWidth ? [`the page is ${scrollWidth} pixels wide`, ...cut] : cut;
  });
}
