import { createHash } from 'node:crypto';
import { mkdir, open, utimes } from 'node:fs/promises';
import { join, posix } from 'node:path';
import { codeOf, invalid, messageOf, ShoalError } from '#proto/base/errors.ts';
import { percentDecoded } from '#proto/base/text.ts';
import { algorithmOf, isDigest } from '#proto/image/digest.ts';
import { chunksOf } from '../../image/blobs.ts';
import { DiskReserve, writeFailure } from '../../image/disk.ts';
import type { ProgressSink } from '../../image/progress.ts';
import { countStreamed } from '../../linux/memory.ts';
import type { HttpClient, HttpResponse } from '../../registry/http.ts';
import { openUrl, parseWebUrl, wholeBody } from '../../registry/web.ts';
import type { BuildSources } from '../build-sources.ts';

export interface Downloaded {
  /** Name of the downloaded file in the target folder. */
  readonly name: string;
}

export interface DownloadOpts {
  readonly http: HttpClient;
  /** Target folder. It is created by the download and must not exist. */
  readonly folder: string;
  readonly progress: ProgressSink;
  readonly signal: AbortSignal;
  /** Expected digest of the content, such as `sha256:…`. */
  readonly checksum?: string;
  /** Name of the file in the folder; default: its name in the URL. */
  readonly name?: string;
  /** Name of the file if neither the URL nor the response has one; default: the download fails. */
  readonly fallbackName?: string;
  /** The secrets of the build, which may hold credentials for the URL's host. */
  readonly secrets?: Pick<BuildSources, 'secret'>;
}

/** Docker's name for a download that has none. */
export const UNNAMED = '__unnamed__';

/** Mode of downloaded files, the same as in Docker. */
const MODE = 0o600;

/** Downloads a URL of ADD into a folder. Errors have Docker's messages. */
export async function download(source: string, opts: DownloadOpts): Promise<Downloaded> {
  const url = urlOf(source);
  try {
    return await downloadFile(url, opts);
  } catch (error) {
    opts.signal.throwIfAborted();
    throw new ShoalError(codeOf(error), `ADD failed: ${messageOf(error)}`, { cause: error });
  }
}

/** Downloads a URL into a folder. */
export async function downloadFile(url: URL, opts: DownloadOpts): Promise<Downloaded> {
  const response = await openUrl(url, opts.http, opts.signal, await credentialsFor(url, opts));
  const name = opts.name ?? fileNameOf(url, response, opts);
  await mkdir(opts.folder, { mode: 0o700 });
  await save(response, join(opts.folder, name), opts);
  if (opts.checksum !== undefined) await checkDigest(join(opts.folder, name), opts.checksum, url);
  return { name };
}

/** Returns the Authorization header from the secret `HTTP_AUTH_TOKEN_HOST` or `HTTP_AUTH_HEADER_HOST`, as in BuildKit. */
async function credentialsFor({ hostname }: URL, { secrets }: DownloadOpts): Promise<Record<string, string>> {
  const host = hostname.replace(/^\[|\]$/g, '');
  const [token, header] = await Promise.all(
    ['TOKEN', 'HEADER'].map(async (kind) => {
      const bytes = await secrets?.secret(`HTTP_AUTH_${kind}_${host}`);
      return bytes && Buffer.from(bytes).toString().trim();
    }),
  );
  const authorization = token === undefined ? header : `Bearer ${token}`;
  return authorization === undefined ? {} : { authorization };
}

async function checkDigest(path: string, expected: string, url: URL): Promise<void> {
  if (!isDigest(expected)) throw invalid(`invalid checksum ${expected}: expected sha256:HEX`);
  const hash = createHash(algorithmOf(expected));
  for await (const chunk of chunksOf(path)) hash.update(chunk);
  const found = `${algorithmOf(expected)}:${hash.digest('hex')}`;
  if (found !== expected) throw invalid(`digest mismatch for ${url.href}: ${found} (expected: ${expected})`);
}

function urlOf(source: string): URL {
  const url = parseWebUrl(source);
  if (url) return url;
  throw new ShoalError(
    'NOT_IMPLEMENTED',
    `ADD failed: ${source}: only http and https sources are supported by this builder: fetch it in a RUN step, or put it in the context`,
  );
}

/** Returns the name that BuildKit gives to a download: the last part of the URL's path, even before a final slash. */
export function buildkitFileName(source: string): string {
  const name = posix.basename(percentDecoded(urlOf(source).pathname));
  return isFileName(name) ? name : UNNAMED;
}

/** Returns the file name: the last part of the URL's path, else the name in the Content-Disposition header. */
function fileNameOf(url: URL, response: HttpResponse, { fallbackName }: DownloadOpts): string {
  const inPath = url.pathname.endsWith('/') ? '' : posix.basename(percentDecoded(url.pathname));
  const offered = /filename="?([^";]+)"?/.exec(response.headers['content-disposition'] ?? '')?.[1] ?? '';
  const name = inPath === '' ? posix.basename(offered.replaceAll('\\', '/')) : inPath;
  if (isFileName(name)) return name;
  if (fallbackName !== undefined) return fallbackName;
  response.drop();
  throw invalid(`cannot determine filename from url: ${url.href}`);
}

function isFileName(name: string): boolean {
  return name !== '' && name !== '.' && name !== '..' && !name.includes('\0');
}

async function save(response: HttpResponse, path: string, opts: DownloadOpts): Promise<void> {
  const reserve = new DiskReserve(opts.folder);
  await using file = await open(path, 'wx', MODE);
  for await (const chunk of wholeBody(response, opts.progress)) {
    opts.signal.throwIfAborted();
    reserve.take(chunk.length);
    await file.writeFile(chunk).catch((error: unknown) => Promise.reject(writeFailure(error)));
    countStreamed(chunk.length);
  }
  const modified = Date.parse(response.headers['last-modified'] ?? '');
  const seconds = Number.isNaN(modified) ? 0 : modified / 1000;
  await utimes(path, seconds, seconds);
}
