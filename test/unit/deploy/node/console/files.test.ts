import { gunzipSync } from 'node:zlib';
import test from 'ava';
import { consoleFile } from '#deploy/node/console/files.ts';
import { encodedReply } from '#proto/http/write-reply.ts';
import { troubleshootingLink } from '#proto/text/troubleshooting.ts';
import { PROBLEM_KINDS } from '#proto/types/problem.ts';

async function get(path: string, headers = {}): Promise<ReturnType<typeof encodedReply>> {
  return encodedReply(await consoleFile(path, headers));
}

async function urlsOfPage(): Promise<string[]> {
  const page = (await get('/')).body.toString();
  return [...new Set([...page.matchAll(/(?:href|src)="([^"]+)"/g)].map(([, url = '']) => url))];
}

test('files: the first page is at most 200 kB compressed, without charts and terminal', async (t) => {
  const urls = await urlsOfPage();
  const replies = await Promise.all(['/', ...urls].map((url) => get(url, { 'accept-encoding': 'gzip, br' })));
  t.deepEqual([...new Set(replies.map(({ status }) => status))], [200]);
  t.true(replies.reduce((sum, { body }) => sum + body.length, 0) <= 200_000);
  t.false(urls.some((url) => /uplot|xterm/.test(url)));
});

test('files: every import of every module, also on demand, leads to a file of the console', async (t) => {
  const urls = new Set((await urlsOfPage()).filter((url) => url.endsWith('.js')));
  for (const url of urls) {
    const { status, body } = await get(url);
    t.is(status, 200, url);
    for (const [, target = ''] of body
      .toString()
      .matchAll(/(?:^import[^;'"]*from\s*|\bimport\(\s*)['"]([^'"]+)/gm))
      urls.add(target);
  }
  t.true(urls.has('/assets/deploy/console/views/lists/services.js'));
});

test('files: other files of the program are not sent', async (t) => {
  for (const path of [
    'deploy/node/console/files.js',
    'manager/observe/status/replies.js',
    'package.json',
    'docs/../README.md',
    '../package.json',
  ])
    t.is((await get(`/assets/${path}`)).status, 404, path);
});

test('files: the help of each problem, and each link on its page, leads to an anchor of the manual', async (t) => {
  const base = new URL(`https://m1/assets/${troubleshootingLink('crash-loop')}`);
  const page = (await get(base.pathname)).body.toString();
  const links = [...page.matchAll(/<a href="(?!http)([^"]+)"/g)].map(([, href = '']) => href);
  t.true(links.length > 50);
  for (const href of [...PROBLEM_KINDS.map((kind) => `/assets/${troubleshootingLink(kind)}`), ...links]) {
    const { pathname, hash } = new URL(href, base);
    const { status, body } = await get(pathname);
    t.true(status === 200 && (hash === '' || body.toString().includes(`id="${hash.slice(1)}"`)), href);
  }
});

test('files: a reply is compressed only on request, and not repeated for its ETag', async (t) => {
  const plain = await get('/', { 'accept-encoding': 'gzip;q=0' });
  t.deepEqual(gunzipSync((await get('/', { 'accept-encoding': 'gzip' })).body), plain.body);
  t.is((await get('/', { 'if-none-match': plain.headers.etag })).status, 304);
  t.is((await get('/assets/style.css', { 'if-none-match': plain.headers.etag })).status, 200);
});

test('files: the content policy allows only own scripts, no frame around the page, and no markup from text', async (t) => {
  const policy = (await get('/')).headers['content-security-policy']?.split('; ');
  for (const rule of [
    "default-src 'none'",
    "script-src 'self'",
    "frame-ancestors 'none'",
    "trusted-types 'none'",
  ])
    t.true(policy?.includes(rule), rule);
});
