import type { Stats } from 'node:fs';
import { type PathMatch, PathPatterns } from '#proto/dockerfile/ignore.ts';
import { patternOf } from '#proto/image/pattern.ts';
import { decodeFileName } from '#proto/image/tar-entry.ts';
import { entryOf, filesOf, itemEntry, type TreeItem, typeOf } from '../tree/tree-reader.ts';

/** The files of a source folder that an instruction reads. Both its cache key and its copy are made from these files. */
export interface Selection {
  /** Pattern of `--parents`: only matching paths and their parent folders are copied. Default: all. */
  readonly include?: string;
  /** Patterns of `--exclude`. */
  readonly exclude: readonly string[];
}

export interface SelectedFile {
  /** Path below the source folder, in latin1 form. */
  readonly name: string;
  /** Valid until the next file is requested. */
  readonly path: string;
  readonly stats: Stats;
  /** Set for a folder that is selected only because a file in it is. */
  readonly isParentOnly?: true;
}

/** Yields the selected files with their archive entries. Later names of a regular file are hard links to its first one. */
export function* selectedItems(folder: string, selection: Selection): Generator<TreeItem, void> {
  const links = new Map<string, string>();
  for (const { name, path, stats } of selectedFiles(folder, selection)) {
    const isPlain = stats.isFile() || stats.isDirectory();
    const entry = isPlain ? itemEntry(name, path, stats, links) : entryOf(name, path, stats, typeOf(stats));
    yield { entry, path, stats };
  }
}

/** A folder on the way to the current file. */
interface Level extends Verdict {
  readonly file: SelectedFile;
  isYielded: boolean;
}

/**
 * Yields the selected files below a folder, sorted by name, each folder before its content. Sockets are left out. `enters` can
 * refuse folders whose content is of no interest.
 */
export function* selectedFiles(
  folder: string,
  selection: Selection,
  enters: (name: string) => boolean = () => true,
): Generator<SelectedFile, void> {
  const judge = judgeOf(selection);
  const closed = new Set<string>();
  const levels: Level[] = [];
  for (const file of filesOf(folder, closed)) {
    const { name, stats } = file;
    if (stats.isSocket()) continue;
    while (levels.length > 0 && !name.startsWith(`${levels.at(-1)?.file.name}/`)) levels.pop();
    const verdict = judge(name, levels);
    if (verdict.isSelected) {
      if (levels.at(-1)?.isYielded === false) yield* missingParents(levels);
      yield file;
    }
    if (!stats.isDirectory()) continue;
    // A file in a refused folder may still be the reason to yield the folders above it.
    const isSkipped = !enters(name) && levels.at(-1)?.isYielded !== false;
    if (!verdict.maySelectBelow || isSkipped) closed.add(name);
    const parent = { name, path: `${folder}/${name}`, stats, isParentOnly: true } as const;
    levels.push({ ...verdict, file: parent, isYielded: verdict.isSelected });
  }
}

function* missingParents(levels: readonly Level[]): Generator<SelectedFile, void> {
  for (const level of levels.filter(({ isYielded }) => !isYielded)) {
    level.isYielded = true;
    yield level.file;
  }
}

interface Verdict {
  readonly isSelected: boolean;
  readonly maySelectBelow: boolean;
  readonly included?: PathMatch | undefined;
  readonly excluded?: PathMatch;
}

const SELECTED: Verdict = { isSelected: true, maySelectBelow: true };

/** Returns a function that applies the patterns to a file, given the verdicts on its parent folders. */
function judgeOf({
  include = '',
  exclude,
}: Selection): (name: string, parents: readonly Verdict[]) => Verdict {
  if (include === '' && exclude.length === 0) return () => SELECTED;
  const includes = include === '' ? undefined : new PathPatterns([include.replace(/^!/, '\\!')]);
  const excludes = new PathPatterns(exclude);
  const { hasExceptions } = excludes;
  // The folders before the first `**` must match level by level, which saves a walk over a whole image.
  const leading = (include.split('**')[0] ?? '').split('/').slice(0, -1).map(patternOf);
  const depthMax = include.includes('**') ? Number.POSITIVE_INFINITY : leading.length;
  return (name, parents) => {
    const path = decodeFileName(name);
    const included = includes?.match(path, parents.at(-1)?.included);
    const excluded = excludes.match(path, parents.at(-1)?.excluded);
    const isIncluded = included?.isMatch ?? true;
    const base = path.slice(path.lastIndexOf('/') + 1);
    const isOnTheWay = parents.length < depthMax && (leading[parents.length]?.test(base) ?? true);
    const maySelectBelow = (isIncluded || isOnTheWay) && (!excluded.isMatch || hasExceptions);
    return { isSelected: isIncluded && !excluded.isMatch, maySelectBelow, included, excluded };
  };
}
