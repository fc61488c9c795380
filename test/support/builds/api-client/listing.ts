import type { IncomingHttpHeaders } from 'node:http2';
import { goMode } from '#agent/buildkit/files/packets.ts';
import { PathPatterns } from '#proto/dockerfile/ignore.ts';
import { decodeFileName } from '#proto/image/tar-entry.ts';
import type { BuildCase, CaseFiles } from '../build-case.ts';
import { entriesOf, FILE_TIME, type TimeOf } from '../case-files.ts';
import type { PeerFile } from './session-peer.ts';

/**
 * Returns the files that a client lists for a request of the daemon. Unlike docker's clients it lists the whole context,
 * whichever paths the daemon wants, except for the Dockerfile and the ignore files.
 */
export function listingOf(given: BuildCase, headers: IncomingHttpHeaders, timeOf?: TimeOf): PeerFile[] {
  const [folder = ''] = valuesOf(headers, 'dir-name');
  const isMain = folder === 'context' || folder === 'dockerfile';
  const files = isMain ? { ...given.files, Dockerfile: given.dockerfile } : given.contexts?.[folder];
  const listed = listedFiles(files as CaseFiles, (isMain ? timeOf : undefined) ?? (() => FILE_TIME));
  const wanted = valuesOf(headers, 'followpaths');
  if (wanted.some((path) => path.endsWith('.dockerignore')))
    return listed.filter(({ path }) => wanted.includes(path));
  const excluded = new PathPatterns(valuesOf(headers, 'exclude-patterns'));
  const kept = listed.map(({ path }) => path).filter((path) => !excluded.matches(path));
  return withLinks(listed.filter(({ path }) => kept.some((other) => `${other}/`.startsWith(`${path}/`))));
}

/** Node joins repeated headers with a comma and a space. */
function valuesOf(headers: IncomingHttpHeaders, name: string): string[] {
  const values = headers[name]?.toString().split(', ') ?? [];
  return headers[`${name}-encoded`] ? values.map(decodeURIComponent) : values;
}

/** `original` is the same for all names of a file. */
type ListedFile = PeerFile & { readonly original: string };

function listedFiles(files: CaseFiles, timeOf: TimeOf): ListedFile[] {
  const entries = entriesOf(files);
  const order = (name: string): string => name.replaceAll('/', '\0');
  return entries
    .toSorted((a, b) => (order(a.name) < order(b.name) ? -1 : 1))
    .map((entry) => {
      const original = entries.find(({ name }) => entry.type === 'link' && name === entry.linkName) ?? entry;
      const { type, mode, data, linkName, name } = original;
      return {
        path: decodeFileName(entry.name),
        original: name,
        mode: goMode(type === 'directory' || type === 'symlink' ? type : 'file', mode),
        modTime: timeOf(data) * 1e9,
        linkname: decodeFileName(linkName),
        content: data,
      };
    });
}

/** Turns all but the first listed name of a file into hard links. */
function withLinks(files: readonly ListedFile[]): PeerFile[] {
  return files.map(({ original, ...file }) => {
    const { path } = files.find((other) => other.original === original) ?? file;
    return path === file.path ? file : { ...file, linkname: path };
  });
}
