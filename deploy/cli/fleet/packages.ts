import { execFile } from 'node:child_process';
import { createHash } from 'node:crypto';
import {
  accessSync,
  constants,
  createReadStream,
  createWriteStream,
  mkdirSync,
  mkdtempSync,
  rmSync,
  statSync,
} from 'node:fs';
import { homedir, tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { promisify } from 'node:util';
import { invalid, messageOf, refused } from '#proto/base/errors.ts';
import { SHOAL_VERSION } from '#proto/types/version.ts';

export interface DebFile {
  readonly path: string;
  readonly sha256: string;
  readonly version: string;
  readonly architecture: string;
}

const MAKER = join(import.meta.dirname, '../../package/cached/main.ts');
const LOADER = new URL('../../bin/plain-modules.mjs', import.meta.url).href;
const NAME = /^shoal_(\d+\.\d+\.\d+)_(amd64|arm64)\.deb$/;
const DOWNLOAD_MS_MAX = 15 * 60_000;

/** The Debian packages of one release: those of `--package`, or else made from this program. Each is fetched or made once. */
export class Packages implements Disposable {
  readonly version: string;
  readonly #sources: ReadonlyMap<string, string | undefined>;
  readonly #files = new Map<string, Promise<DebFile>>();
  #folder: string | undefined;

  /** `given` are files or addresses. Throws INVALID_ARGUMENT if one cannot be used. */
  constructor(given: readonly string[]) {
    const named = given.map((source) => ({ source, ...describe(source) }));
    this.version = named[0]?.version ?? SHOAL_VERSION;
    if (named.some(({ version }) => version !== this.version))
      throw invalid('--package: all packages must be of one version');
    this.#sources = new Map<string, string | undefined>(
      named.length > 0
        ? named.map(({ architecture, source }) => [architecture, source])
        : ['amd64', 'arm64'].map((each) => [each, undefined]),
    );
  }

  get architectures(): string[] {
    return [...this.#sources.keys()];
  }

  fileFor(architecture: string): Promise<DebFile> {
    return this.#files.getOrInsertComputed(architecture, () => this.#provide(architecture));
  }

  [Symbol.dispose](): void {
    if (this.#folder !== undefined) rmSync(this.#folder, { recursive: true, force: true });
  }

  async #provide(architecture: string): Promise<DebFile> {
    const source = this.#sources.get(architecture);
    const path = await this.#pathOf(source, architecture);
    const hash = createHash('sha256');
    await pipeline(createReadStream(path), hash);
    const sha256 = hash.digest('hex');
    const expected = checksumIn(source ?? '') ?? sha256;
    if (sha256 !== expected) throw refused(`the package has the checksum ${sha256}: expected ${expected}`);
    return { path, sha256, version: this.version, architecture };
  }

  async #pathOf(source: string | undefined, architecture: string): Promise<string> {
    if (source === undefined) return await make(architecture, cacheFolder() ?? this.#ownFolder());
    if (!isAddress(source)) return source;
    const path = join(this.#ownFolder(), `shoal_${this.version}_${architecture}.deb`);
    await download(source, path);
    return path;
  }

  #ownFolder(): string {
    this.#folder ??= mkdtempSync(join(tmpdir(), 'shoal-package-'));
    return this.#folder;
  }
}

function describe(source: string): Pick<DebFile, 'version' | 'architecture'> {
  const name = basename(isAddress(source) ? (URL.parse(source)?.pathname ?? '') : source);
  const [, version, architecture] = NAME.exec(name) ?? [];
  if (version === undefined || architecture === undefined)
    throw invalid(
      `--package ${name}: expected the name that "npm run package" gives, such as shoal_${SHOAL_VERSION}_amd64.deb`,
    );
  if (source.startsWith('http:') && checksumIn(source) === undefined)
    throw invalid(
      `--package ${name}: it runs as root, so use https, or append #sha256=CHECKSUM to the address`,
    );
  if (!isAddress(source) && !statSync(source, { throwIfNoEntry: false })?.isFile())
    throw invalid(`--package ${source}: no such file`);
  return { version, architecture };
}

function isAddress(source: string): boolean {
  return /^https?:\/\//.test(source);
}

function checksumIn(source: string): string | undefined {
  return /#sha256=([0-9a-f]{64})$/.exec(source)?.[1];
}

async function download(url: string, path: string): Promise<void> {
  try {
    const {
      ok,
      status,
      body,
      url: final,
    } = await fetch(url, { signal: AbortSignal.timeout(DOWNLOAD_MS_MAX) });
    if (!ok || body === null) throw refused(`status ${status}`);
    if (final.startsWith('http:') && checksumIn(url) === undefined)
      throw refused('it redirects to an address without https');
    await pipeline(body, createWriteStream(path));
  } catch (error) {
    throw refused(`cannot download ${basename(path)}: ${messageOf((error as Error).cause ?? error)}`, {
      cause: error,
    });
  }
}

/** Returns undefined if the user cannot write there, as in some CI jobs. */
function cacheFolder(): string | undefined {
  try {
    const folder = join(process.env['XDG_CACHE_HOME'] || join(homedir(), '.cache'), 'shoal/packages');
    mkdirSync(folder, { recursive: true, mode: 0o700 });
    accessSync(folder, constants.W_OK);
    return folder;
  } catch {
    return undefined;
  }
}

/** Returns the path. Another process does the work, which would block this one for seconds. */
async function make(architecture: string, folder: string): Promise<string> {
  const args = ['--no-warnings', '--import', LOADER, MAKER, architecture, folder];
  const { stdout } = await promisify(execFile)(process.execPath, args).catch((error: { stderr?: string }) => {
    const why = error.stderr?.trim() || messageOf(error);
    throw refused(
      `cannot make the package for ${architecture}: ${why}\nA package that was made elsewhere can be given with --package.`,
    );
  });
  return stdout.trim();
}
