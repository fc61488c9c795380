import { createHash } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import type { IncomingHttpHeaders } from 'node:http';
import { extname, join } from 'node:path';
import { promisify } from 'node:util';
import { gzip } from 'node:zlib';
import type { CompleteReply } from '#proto/http/types.ts';
import { ASSETS, type BrowserModule, modulesOf, moduleUrl } from './modules.ts';

/** A page that is one script. Paths are absolute. */
interface SiteOpts {
  readonly script: string;
  /** Modules that the script loads on demand, but nearly always. */
  readonly preloads?: readonly string[];
  /** Sent as one file, in this order. */
  readonly styles: readonly string[];
  /** Further pages in HTML, by URL. */
  readonly documents?: ReadonlyMap<string, () => Promise<string>>;
}

interface SiteFile {
  readonly contentType: string;
  readonly etag: string;
  readonly plain: Buffer;
  readonly compressed: Buffer;
}

/** Returns the reply to a GET of `path`; undefined if the site has no such file. */
export type Site = (path: string, headers: IncomingHttpHeaders) => Promise<CompleteReply | undefined>;

const STYLE = `${ASSETS}style.css`;
const ICON = `${ASSETS}icon.svg`;
const CONTENT_TYPES: Readonly<Record<string, string>> = {
  '': 'text/html; charset=utf-8',
  '.md': 'text/html; charset=utf-8',
  '.css': 'text/css; charset=utf-8',
  '.js': 'text/javascript; charset=utf-8',
  '.svg': 'image/svg+xml',
};

/** Returns the files of a page. Each is converted and compressed once, at its first request. */
export async function openSite({ script, preloads = [], styles, documents }: SiteOpts): Promise<Site> {
  const modules = await modulesOf(script);
  const texts = new Map<string, () => string | Promise<string>>([
    ['/', () => pageOf(moduleUrl(script), withNeeds([script, ...preloads].map(moduleUrl), modules))],
    [STYLE, async () => (await Promise.all(styles.map((path) => readFile(path, 'utf8')))).join('\n')],
    [ICON, () => readFile(join(import.meta.dirname, 'icon.svg'), 'utf8')],
    ...[...modules].map(([url, { text }]) => [url, text] as const),
    ...(documents ?? []),
  ]);
  const files = new Map<string, Promise<SiteFile>>();
  return async (path, headers) => {
    const text = texts.get(path);
    if (text === undefined) return undefined;
    const file = files.getOrInsertComputed(path, () => fileOf(path, text));
    file.catch(() => files.delete(path));
    return replyOf(await file, headers);
  };
}

/** Each module is followed by all that it needs, so that the first can run while the later ones load. */
function withNeeds(urls: readonly string[], modules: ReadonlyMap<string, BrowserModule>): string[] {
  const all = new Set<string>();
  const add = (url: string): void => {
    if (all.has(url)) return;
    all.add(url);
    modules.get(url)?.needs.forEach(add);
  };
  urls.forEach(add);
  return [...all];
}

/** The page names all modules, so that a browser asks for them at once and not level by level. */
function pageOf(script: string, modules: readonly string[]): string {
  const preloads = modules.map((url) => `<link rel="modulepreload" href="${url}">\n`).join('');
  return htmlPage({
    title: 'Shoal',
    head: `${preloads}<script type="module" src="${script}"></script>`,
    body: '<noscript>This page needs JavaScript.</noscript>',
  });
}

/** Returns a page with the site's icon and styles. All arguments are HTML. */
export function htmlPage({
  title,
  head = '',
  body,
}: {
  readonly title: string;
  readonly head?: string;
  readonly body: string;
}): string {
  return `<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>${title}</title>
<link rel="icon" href="${ICON}">
<link rel="stylesheet" href="${STYLE}">
${head}
</head>
<body>${body}</body>
</html>
`;
}

async function fileOf(path: string, text: () => string | Promise<string>): Promise<SiteFile> {
  const plain = Buffer.from(await text());
  return {
    contentType: CONTENT_TYPES[extname(path)] ?? 'application/octet-stream',
    // Weak, because the plain and the compressed reply share it (RFC 9110, 8.8.1).
    etag: `W/"${createHash('sha256').update(plain).digest('base64url').slice(0, 22)}"`,
    plain,
    compressed: await promisify(gzip)(plain),
  };
}

function replyOf(
  { contentType, etag, plain, compressed }: SiteFile,
  request: IncomingHttpHeaders,
): CompleteReply {
  const headers = { etag, 'cache-control': 'no-cache', vary: 'Accept-Encoding' };
  if (request['if-none-match']?.includes(etag)) return { kind: 'empty', status: 304, headers };
  const reply = { kind: 'bytes', status: 200, contentType } as const;
  return /\bgzip\b(?!;\s*q=0(\.0*)?(,|$))/.test(request['accept-encoding'] ?? '')
    ? { ...reply, body: compressed, headers: { ...headers, 'content-encoding': 'gzip' } }
    : { ...reply, body: plain, headers };
}
