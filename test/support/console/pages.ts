import type { ConsolePage } from './browser.ts';

/** Single objects of the sample cluster, which the navigation does not lead to. */
const OBJECTS = [
  '/stacks/shop',
  '/services/shop_web',
  '/services/shop_report',
  '/nodes/w1',
  '/volumes/shop_data',
];
/** Those to which `breakSample` gives a problem. */
export const BROKEN_OBJECTS = ['/stacks/blog', '/services/mailer', '/nodes/w3', '/volumes/blog_posts'];

/** Shows each page of the navigation and of these objects, with each of its tabs, and yields its address. */
export async function* eachPage(
  { page, visit }: ConsolePage,
  objects: readonly string[] = [],
): AsyncGenerator<string> {
  const addresses = new Set(['/', ...OBJECTS, ...objects]);
  for (const address of addresses) {
    await visit(address);
    const links = page.locator('.side nav a, .tabs a');
    for (const hash of await links.evaluateAll((all) => all.map((link) => (link as HTMLAnchorElement).hash)))
      addresses.add(hash.slice(1));
    yield address;
  }
}
