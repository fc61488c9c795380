import { ShoalError } from '#proto/base/errors.ts';
import { ignorePatternsIn } from '#proto/dockerfile/ignore.ts';
import { DOCKERFILE_BYTES_MAX, readContextFile } from '../../core/build/context.ts';
import type { BuildRecord } from '../builds/build-record.ts';
import type { Vertex } from '../builds/vertex.ts';
import type { ContextTrees } from '../files/context-trees.ts';
import { receiveFiles } from '../files/receive.ts';
import { TextFiles } from '../files/text-files.ts';
import type { ClientSession } from '../session/sessions.ts';
import type { FrontendOptions } from './frontend.ts';
import type { SourceFile } from './source-errors.ts';

export interface ClientFiles {
  readonly build: BuildRecord;
  readonly session: ClientSession;
  readonly trees: Pick<ContextTrees, 'take'>;
}

const DEFAULT_NAME = 'Dockerfile';
const IGNORE_FILE = '.dockerignore';

/** The Dockerfile of a build and the patterns of the files that its context leaves out. */
export interface BuildDefinition {
  readonly file: SourceFile;
  /** Digest of the vertex that loaded the file. Clients show warnings about the file there. */
  readonly vertex: string;
  readonly exclude: readonly string[];
}

/**
 * Fetches the Dockerfile, and `NAME.dockerignore` beside it or else the .dockerignore of the context. `remote` is the
 * folder of a context that this daemon has fetched itself; as in BuildKit, no ignore file applies to it.
 */
export async function fetchDefinition(
  client: ClientFiles,
  options: FrontendOptions,
  remote?: string,
): Promise<BuildDefinition> {
  const name = options['filename'] || DEFAULT_NAME;
  const names = name === DEFAULT_NAME ? [name, name.toLowerCase()] : [name];
  const ignoreName = `${name}.dockerignore`;
  const title = `[internal] load build definition from ${name}`;
  // Most builds need the context's .dockerignore, so prefetch it. Its transfer and errors are shown only if it is used.
  const ignoreFile = remote === undefined ? fetchTexts(client, 'context', [IGNORE_FILE]) : undefined;
  ignoreFile?.catch(() => undefined);
  const dirName = options['dockerfilekey'];
  const [found, vertex] = await client.build.show(title, async (line) => [
    remote === undefined || dirName
      ? textsOf(await fetchTexts(client, dirName || 'dockerfile', [...names, ignoreName]), line)
      : await textsIn(remote, names),
    line.digest,
  ]);
  const text = names.map((one) => found.get(one)).find((one) => one !== undefined);
  if (text === undefined)
    throw new ShoalError('NOT_FOUND', `failed to read dockerfile: open ${name}: no such file or directory`);
  const definition = { file: { name, text }, vertex };
  if (remote !== undefined) return { ...definition, exclude: [] };
  const own = found.get(ignoreName);
  const exclude =
    own === undefined ? await fetchIgnorePatterns(client, 'context', ignoreFile) : ignorePatternsIn(own);
  return { ...definition, exclude };
}

async function textsIn(folder: string, names: readonly string[]): Promise<Map<string, string>> {
  const texts = new Map<string, string>();
  for (const name of names) {
    const text = await readContextFile(folder, name);
    if (text !== undefined) texts.set(name, text);
  }
  return texts;
}

/** Returns the patterns of the .dockerignore file in one of the client's folders. */
export async function fetchIgnorePatterns(
  client: ClientFiles,
  dirName: string,
  fetched = fetchTexts(client, dirName, [IGNORE_FILE]),
): Promise<string[]> {
  const title =
    dirName === 'context' ? '[internal] load .dockerignore' : `[context ${dirName}] load .dockerignore`;
  const found = await client.build.show(title, async (vertex) => textsOf(await fetched, vertex));
  return ignorePatternsIn(found.get(IGNORE_FILE) ?? '');
}

interface FetchedTexts {
  /** Content by file name. Missing files are left out. */
  readonly texts: Map<string, string>;
  /** Label of the progress line for the transfer. */
  readonly line: string;
  readonly bytes: number;
}

/** Fetches small files of the client. */
async function fetchTexts(
  { build, session }: ClientFiles,
  dirName: string,
  names: readonly string[],
): Promise<FetchedTexts> {
  const files = new TextFiles();
  const opts = { signal: build.signal, fileBytesMax: DOCKERFILE_BYTES_MAX, progress: () => undefined };
  const bytes = await receiveFiles(session, { dirName, follow: names }, files, opts);
  const texts = names.flatMap((name) => {
    const text = files.read(name);
    return text === undefined ? [] : [[name, text] as const];
  });
  const what = dirName === 'dockerfile' ? dirName : 'context';
  return { texts: new Map(texts), line: `transferring ${what}:`, bytes };
}

/** Returns the texts after showing the size of their transfer. */
function textsOf({ texts, line, bytes }: FetchedTexts, vertex: Vertex): Map<string, string> {
  vertex.progress(line, bytes, { isDone: true });
  return texts;
}
