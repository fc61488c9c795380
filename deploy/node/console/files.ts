import { readdir } from 'node:fs/promises';
import type { IncomingHttpHeaders } from 'node:http';
import { join } from 'node:path';
import { ShoalError } from '#proto/base/errors.ts';
import { failureReply } from '#proto/http/dispatch.ts';
import type { CompleteReply } from '#proto/http/types.ts';
import { manualPages } from './manual.ts';
import { packageFile } from './modules.ts';
import { openSite, type Site } from './site.ts';

const APP = join(import.meta.dirname, '../../console');
/** The styles of views come after these, so that they can override them. */
const FIRST_STYLES = ['tokens.css', 'base.css', 'parts.css'];

const CONTENT_POLICY = [
  "default-src 'none'",
  "script-src 'self'",
  // xterm.js adds style elements and attributes. A style can load nothing from another site.
  "style-src 'self' 'unsafe-inline'",
  "img-src 'self'",
  "connect-src 'self'",
  "form-action 'none'",
  "base-uri 'none'",
  "frame-ancestors 'none'",
  // With these, a browser refuses every assignment to innerHTML.
  "require-trusted-types-for 'script'",
  "trusted-types 'none'",
].join('; ');

const HEADERS = {
  'content-security-policy': CONTENT_POLICY,
  'x-content-type-options': 'nosniff',
  'referrer-policy': 'same-origin',
  'cross-origin-opener-policy': 'same-origin',
  'cross-origin-resource-policy': 'same-origin',
};

let site: Promise<Site> | undefined;

/** Returns the reply to a GET of one of the console's files. They are the same for all users, and contain no data. */
export async function consoleFile(path: string, headers: IncomingHttpHeaders): Promise<CompleteReply> {
  site ??= openConsole().catch((error: unknown) => {
    site = undefined;
    throw error;
  });
  const reply =
    (await (await site)(path, headers)) ?? failureReply(new ShoalError('NOT_FOUND', 'page not found'));
  return { ...reply, headers: { ...reply.headers, ...HEADERS } };
}

async function openConsole(): Promise<Site> {
  const own = new Set([...FIRST_STYLES, ...(await readdir(join(APP, 'styles'))).sort()]);
  return openSite({
    script: join(APP, 'main.ts'),
    preloads: [join(APP, 'shell/app.ts'), join(APP, 'views/overview/overview.ts')],
    documents: await manualPages(),
    styles: [
      packageFile('uplot', 'uPlot.min.css'),
      packageFile('@xterm/xterm', '../css/xterm.css'),
      ...[...own].map((name) => join(APP, 'styles', name)),
    ],
  });
}
