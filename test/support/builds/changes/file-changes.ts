import { posix } from 'node:path';
import type { BuildCase, CaseFile, CaseFiles } from '../build-case.ts';
import { withParents } from '../case-files.ts';
import type { Choices } from '../generator/choices.ts';
import { patternFor } from '../generator/contexts.ts';
import { before, type Change, type ChangeMaker, NONE } from './change.ts';
import { readsFiles } from './outline.ts';

/* Changes of the context, of a named context, or of an archive in them. */

interface Edit {
  readonly name: string;
  apply(files: CaseFiles): CaseFiles;
}

export const changeContext: ChangeMaker = (choose, { files = {}, dockerfile }) => {
  const { name, apply } = editOf(choose, files, dockerfile);
  return inContext(name, apply);
};

/** Renames a file so that a wildcard still matches it. The instruction and the content are then the same as before. */
export const renameMatchedFile: ChangeMaker = (choose, { files = {} }, parts) => {
  const copies = parts.filter(({ kind, text }) => ['copy', 'add'].includes(kind) && !text.includes('--from'));
  const patterns = copies.flatMap(({ text }) => pathsIn(text)).filter((path) => path.includes('*'));
  const isMatched = (path: string): boolean =>
    patterns.some((pattern) => [path, besideOf(path)].every((name) => posix.matchesGlob(name, pattern)));
  const paths = Object.keys(files).filter(isMatched);
  if (paths.length === 0) return undefined;
  const { name, apply } = renaming(choose.oneOf(paths));
  return inContext(name, apply);
};

export const changeNamedContext: ChangeMaker = (choose, { contexts = {}, dockerfile }) => {
  const entries = Object.entries(contexts);
  if (entries.length === 0) return undefined;
  const [key, source] = choose.oneOf(entries);
  const edit = typeof source === 'string' ? undefined : editOf(choose, source, dockerfile);
  const other = source === 'docker-image://linked' ? 'docker-image://busybox' : 'docker-image://linked';
  const apply = (given: BuildCase): BuildCase => {
    const found = given.contexts?.[key];
    if (found === undefined) return given;
    const changed = edit && typeof found !== 'string' ? edit.apply(found) : other;
    return { ...given, contexts: { ...given.contexts, [key]: changed } };
  };
  return { name: `context ${key}: ${edit?.name ?? other}`, apply, unaffected: NONE };
};

export const changeIgnoreRule: ChangeMaker = (choose, { files = {}, dockerfile }) => {
  const rule = choose.oneOf(['', '', '!']) + patternFor(choose, pathIn(choose, files, dockerfile));
  const withRule = ([path, file]: [string, CaseFile]): [string, CaseFile] => [
    path,
    path.endsWith('.dockerignore') && typeof file === 'string' ? `${file}\n${rule}` : file,
  ];
  return inContext(`ignore rule ${rule}`, (all) => Object.fromEntries(Object.entries(all).map(withRule)));
};

function inContext(name: string, edit: Edit['apply']): Change {
  return {
    name,
    apply: (given) => ({ ...given, files: edit(given.files ?? {}) }),
    unaffected: (parts) => before(parts, readsFiles),
  };
}

/** Prefers the paths that a word of the Dockerfile matches, and the files below them. */
function pathIn(choose: Choices, files: CaseFiles, dockerfile: string): string {
  const paths = [...withParents(files).keys()].filter((path) => !path.endsWith('.dockerignore'));
  const patterns = pathsIn(dockerfile).flatMap((word) => [word, `${word}/**`]);
  const named = paths.filter((path) => patterns.some((pattern) => posix.matchesGlob(path, pattern)));
  if (named.length > 0 && choose.chance(0.8)) return choose.oneOf(named);
  return paths.length > 0 ? choose.oneOf(paths) : 'a.txt';
}

/** Returns the words of a text that may be paths or patterns, relative to the context. */
function pathsIn(text: string): string[] {
  const words = text.split(/[\s"=,]+/).map((word) => posix.resolve('/', word).slice(1));
  return words.filter((word) => /^[\w./*?[\]^!-]+$/.test(word));
}

/** Returns a similar name in the same folder. */
function besideOf(path: string): string {
  const { dir, name, ext } = posix.parse(path);
  return posix.join(dir, `${name}2${ext}`);
}

function renaming(path: string): Edit {
  return { name: `rename ${path} to ${besideOf(path)}`, apply: (all) => moved(all, path, besideOf(path)) };
}

function editOf(choose: Choices, files: CaseFiles, dockerfile: string): Edit {
  const path = pathIn(choose, files, dockerfile);
  const beside = besideOf(path);
  const file = withParents(files).get(path) ?? '';
  const put = (title: string, at: string, value: CaseFile): Edit => ({
    name: `${title} ${at}`,
    apply: (all) => (withParents(all).has(path) ? { ...all, [at]: value } : all),
  });
  const isRegular = typeof file === 'string' || 'content' in file;
  return choose.weighted(
    [8, () => put('change', path, changed(choose, file))],
    [4, () => renaming(path)],
    [1, () => ({ name: `remove ${path}`, apply: (all) => moved(all, path, undefined) })],
    [1, () => put('add the empty folder', beside, { folder: 0o755 })],
    [1, () => put('add the empty file', beside, '')],
    [isRegular ? 0.5 : 0, () => put('add the hard link', beside, { hardLink: path })],
  );
}

/** Returns the file with other content of the same size, or with another mode, owner or target. */
function changed(choose: Choices, given: CaseFile): CaseFile {
  const file = typeof given === 'string' ? { content: given } : given;
  const owner = [choose.oneOf([9, 101]), 9] as const;
  if ('link' in file) return { link: choose.oneOf([`./${file.link}`, 'a.txt', '/a.txt', '.']) };
  if ('hardLink' in file || 'program' in file) return 'own\n';
  if ('archive' in file) return { ...file, archive: editOf(choose, file.archive, '').apply(file.archive) };
  if ('folder' in file)
    return choose.chance(0.8) ? { ...file, folder: file.folder ^ 0o11 } : { ...file, owner };
  return choose.weighted<CaseFile>(
    [4, () => ({ ...file, content: `~${file.content.slice(1)}` })],
    [3, () => ({ ...file, mode: (file.mode ?? 0o644) ^ choose.oneOf([0o100, 0o4, 0o4000]) })],
    [1, () => ({ ...file, owner })],
  );
}

/** Renames a path with the files below it, or removes them. Hard links follow. */
function moved(files: CaseFiles, from: string, to: string | undefined): CaseFiles {
  const renamed = (path: string): string | undefined => {
    if (!`${path}/`.startsWith(`${from}/`)) return path;
    return to === undefined ? undefined : to + path.slice(from.length);
  };
  const entries = Object.entries(files).flatMap(([path, file]): [string, CaseFile][] => {
    const name = renamed(path);
    if (name === undefined) return [];
    if (typeof file === 'string' || !('hardLink' in file)) return [[name, file]];
    const hardLink = renamed(file.hardLink);
    return hardLink === undefined ? [] : [[name, { hardLink }]];
  });
  return Object.fromEntries(entries);
}
