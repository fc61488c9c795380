import { mkdir } from 'node:fs/promises';
import { join, posix } from 'node:path';
import { ShoalError } from '#proto/base/errors.ts';
import { percentDecoded } from '#proto/base/text.ts';
import { nameOf } from '#proto/image/tar-entry.ts';
import { type BuildMessages, buildkitCodec } from '#proto/rpc/h2/buildkit-codec.ts';
import { withInvalidArgument } from '../../core/build/build.ts';
import { type CheckoutModules, checkOut } from '../../core/build/git/checkout.ts';
import { type GitSource, gitSourceOf, parseGitUrl } from '../../core/build/git/git-url.ts';
import { downloadFile } from '../../core/build/instructions/download.ts';
import type { Images } from '../../core/image/images.ts';
import type { ProgressSink } from '../../core/image/progress.ts';
import { pathInRoot } from '../../core/linux/files/root-path.ts';
import { parseWebUrl } from '../../core/registry/web.ts';

/** Files that this daemon fetches itself: a Git repository, or a downloaded file with this name. */
export type RemoteSource = Repository | Download;

interface Repository {
  readonly repository: GitSource;
}

interface Download {
  readonly url: URL;
  readonly name: string;
  readonly checksum?: string;
  /** Unpack the file if it is an archive. */
  readonly unpack: boolean;
  /** The wanted folder of the archive; default: all of it. */
  readonly folder?: string;
}

/** Name of a downloaded file without a name of its own, as in BuildKit. */
const FILE_NAME = 'context';
const INVALID_NAME = /^\.{0,2}$|[/\0]/;

/**
 * Parses a Git or web address that a user gave to `--build-context`; undefined for other addresses. As in BuildKit, an
 * archive is not unpacked.
 */
export function parseRemoteSource(address: string): RemoteSource | undefined {
  const repository = withInvalidArgument(() => parseGitUrl(address));
  if (repository) return { repository };
  const url = parseWebUrl(address);
  return url && { url, name: fileNameIn(url), unpack: false };
}

/** Returns the last part of a URL's path, or BuildKit's default if that is no valid name. */
function fileNameIn({ pathname }: URL): string {
  const name = posix.basename(percentDecoded(pathname));
  return INVALID_NAME.test(name) ? 'download' : name;
}

/**
 * Returns the remote source that a client's LLB definition describes: a repository or a download, optionally followed by
 * copy actions that unpack the download or select a folder. Undefined for other definitions.
 */
export function remoteSourceIn({ def }: BuildMessages['Definition']): RemoteSource | undefined {
  const [first, ...ops] = def.map((bytes) => buildkitCodec.decode('Op', bytes)).slice(0, -1);
  const copies = ops.map(({ file }) => (file?.actions.length === 1 ? file.actions[0]?.copy : undefined));
  const source = first?.source && (repositoryIn(first.source) ?? downloadIn(first.source));
  if (!source) return undefined;
  return copies.reduce<RemoteSource | undefined>(
    (from, copy) => (from && copy ? copied(from, copy) : undefined),
    source,
  );
}

function repositoryIn({ identifier, attrs }: BuildMessages['SourceOp']): Repository | undefined {
  if (!identifier.startsWith('git://')) return undefined;
  const [address = '', version = ''] = identifier.split(/#(.*)/s);
  const remote = (attrs['git.fullurl'] ?? address).replace(/#.*$/s, '');
  const repository = withInvalidArgument(() => gitSourceOf(remote, version));
  const checksum = attrs['git.checksum'];
  return {
    repository: {
      ...repository,
      ...(checksum && { checksum }),
      ...(attrs['git.keepgitdir'] === 'true' && { keepGitDir: true }),
      ...(attrs['git.skipsubmodules'] === 'true' && { submodules: false }),
    },
  };
}

function downloadIn({ identifier, attrs }: BuildMessages['SourceOp']): Download | undefined {
  const url = parseWebUrl(identifier);
  const name = attrs['http.filename'] ?? FILE_NAME;
  if (!url || INVALID_NAME.test(name)) return undefined;
  const checksum = attrs['http.checksum'];
  return { url, name, unpack: false, ...(checksum !== undefined && { checksum }) };
}

/**
 * Returns `source` as a copy action changes it: limited to one folder of the repository, or with the downloaded archive
 * unpacked.
 */
function copied(source: RemoteSource, copy: BuildMessages['CopyAction']): RemoteSource | undefined {
  if (posix.resolve('/', copy.dest) !== '/') return undefined;
  const below = (folder = ''): string => posix.resolve('/', folder, `./${copy.src}`).slice(1);
  if ('repository' in source) {
    const { repository } = source;
    return { ...source, repository: { ...repository, folder: below(repository.folder) } };
  }
  if (source.unpack) return { ...source, folder: below(source.folder) };
  return copy.unpack && below() === source.name ? { ...source, unpack: true } : undefined;
}

export interface FetchOpts {
  /** Folder for everything that is fetched. It must be empty. */
  readonly folder: string;
  readonly progress: ProgressSink;
  readonly signal: AbortSignal;
}

export interface FetchModules extends Omit<CheckoutModules, 'web'> {
  readonly images: Pick<Images, 'store' | 'web'>;
}

/** Fetches the source and returns the folder with its files. */
export async function fetchRemote(
  source: RemoteSource,
  { folder, progress, signal }: FetchOpts,
  { images: { store, web }, clock, sources }: FetchModules,
): Promise<string> {
  if ('repository' in source) {
    const opts = { folder: join(folder, 'repository'), signal };
    return (await checkOut(source.repository, opts, { web, clock, sources })).path;
  }
  const { url, unpack, folder: wanted = '', ...file } = source;
  const download = join(folder, 'download');
  const { name } = await downloadFile(url, { ...file, http: web, folder: download, progress, signal });
  if (!unpack) return download;
  const root = join(folder, 'content');
  await mkdir(root, { mode: 0o755 });
  const sourceFile = { root: download, path: nameOf(name), unpack, exclude: [] };
  const args = { root, dest: '/', style: 'buildkit', mtime: 0, sources: [sourceFile] } as const;
  await store.pool.run('copy', args, { signal });
  return pathInRoot(root, wanted);
}

/** Refuses a definition with build steps of its own. */
export function unsupportedDefinition(): ShoalError {
  return new ShoalError(
    'NOT_IMPLEMENTED',
    'build definitions other than Dockerfiles are not supported by this daemon: use a builder of its own (docker buildx create --use)',
  );
}
