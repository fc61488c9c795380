import { posix } from 'node:path';
import type { SentFiles } from '#proto/api/node.ts';
import { humanSize } from '#proto/base/bytes.ts';
import { shellQuoted } from '#proto/base/shell.ts';
import { decodeFileName, nameOf } from '#proto/image/tar-entry.ts';
import { asNote, asWarning, type StackWarning } from '#proto/text/deployment-problems.ts';
import {
  deletionRuleOf,
  type FolderManifest,
  isDesktopFile,
  withParents,
} from '#proto/types/volumes/folders.ts';
import { counted } from '../../terminal.ts';
import { type Entry, totalSizeOf } from './entries.ts';
import type { SentAnswer, Upload } from './places.ts';

/* What the plan says about a folder that is kept in a volume. `shown` is its path, such as `./data`. */

const NAMES_MAX = 3;
const NAMES_IN_COMMAND_MAX = 10;
const AS_FILES = 'give the mount "x-shoal-path: files" in the long syntax';

export function newVolumeNote(
  shown: string,
  volume: string,
  data: readonly string[],
  upload: Upload | undefined,
): StackWarning {
  const kept = `${shown} is kept in the new volume ${volume}`;
  if (upload === undefined || data.length === 0) return asNote(kept);
  return asNote(
    `${kept}. Copied now, and never again: ${namesOf(shown, data)} (${humanSize(totalSizeOf(upload.entries))})`,
  );
}

/** A directory for data is often missing at first. A name with the ending of a file is more likely mistyped. */
export function missingPathNote(shown: string, volume: string): StackWarning {
  const text = `${shown} does not exist, so it starts as an empty directory in the new volume ${volume}`;
  return /^\.[a-z]\w+$/i.test(posix.extname(shown))
    ? asWarning(`${text}. If you meant a file, correct the path or create the file`)
    : asNote(text);
}

export function unsentDataNotes(shown: string, data: readonly string[], reason: string): StackWarning[] {
  if (data.length === 0) return [];
  return [
    asNote(
      `${namesOf(shown, data)}: this data is not sent, because ${reason}. For files that each deployment should update, see x-shoal-path in docs/reference/compose.md`,
    ),
  ];
}

/** A mounted path, and a service that writes to it. */
export interface MountedPath {
  readonly shown: string;
  readonly subpath: string;
  readonly writer: { readonly service: string; readonly target: string } | undefined;
}

export function emptyFolderNote(path: MountedPath): StackWarning {
  return asNote(
    `${path.shown} has no files here, so those of the last deployment stay in its volume. To remove one, ${removalText(path, ['/FILE'])}`,
  );
}

/** The files that a deployment sends for a path. */
interface Sending {
  readonly entries: readonly Entry[];
  readonly manifest: FolderManifest;
  /** How many more the last deployment has sent. */
  readonly fewer: number;
}

/** Returns what becomes of the files that earlier deployments have sent, and this one lacks. */
export function removalsOf(
  path: MountedPath,
  sending: Sending,
  answer: SentAnswer,
): { notes: StackWarning[]; deletes: boolean } {
  if ('failure' in answer)
    return { notes: unknownRemovalNotes(path, sending, answer.failure), deletes: false };
  const { deleted, staying, blocked } = fatesOf(path, sending, answer);
  const about = (names: readonly string[], Level: StackWarning['Level'], text: string): StackWarning[] =>
    names.length === 0 ? [] : [{ Level, Message: `${namesOf(path.shown, names)}: ${text}` }];
  const notes = [
    ...about(
      deleted,
      'note',
      'removed from the project. The volume loses such files, too, unless a task has changed them',
    ),
    ...about(
      staying,
      'warning',
      `no longer sent. Such files stay in the volume, because they may be data. To remove them, ${removalText(path, staying)}. If ${path.shown} has only the project's files, ${AS_FILES}, and deployments remove them`,
    ),
    ...about(
      blocked,
      'warning',
      `not written while the volume has a directory of that name with files that stay. To replace it, ${removalText(path, blocked)} before the next task starts`,
    ),
  ];
  return { notes, deletes: deleted.length > 0 };
}

function fatesOf(
  { subpath }: MountedPath,
  { entries, manifest }: Sending,
  sent: SentFiles,
): Record<'deleted' | 'staying' | 'blocked', string[]> {
  const [top, deletes] = [nameOf(subpath), deletionRuleOf(manifest)];
  const present = new Map(entries.map(({ name, stats }) => [name, stats]));
  const gone = (names: readonly string[], wasTracked: boolean, isDeleted: boolean): string[] =>
    names
      .flatMap((name) => (name.startsWith(`${top}/`) ? name.slice(top.length) : []))
      .filter(
        (name) => !present.has(name) && !isDesktopFile(name) && deletes(name, wasTracked) === isDeleted,
      );
  const staying = [...gone(sent.Tracked, true, false), ...gone(sent.Untracked, false, false)].sort();
  const around = new Set([...staying, ...gone(sent.Left, false, false)].flatMap(withParents));
  const written = new Set([...sent.Tracked, ...sent.Untracked]);
  return {
    deleted: [
      ...gone(sent.Tracked, true, true),
      ...gone([...sent.Untracked, ...sent.Left], false, true),
    ].sort(),
    staying,
    blocked: [...around].filter(
      (name) => present.get(name)?.isDirectory() === false && !written.has(top + name),
    ),
  };
}

/** Only the number of files is known. */
function unknownRemovalNotes(
  path: MountedPath,
  { manifest, fewer }: Sending,
  failure: string,
): StackWarning[] {
  if (fewer <= 0) return [];
  const lacks = `${path.shown} has ${counted(fewer, 'file')} fewer than before`;
  return [
    asWarning(
      manifest.owned.includes('')
        ? `${lacks}. Its volume loses them, too, unless a task has changed them`
        : `${lacks}, whose names are unknown (${failure}). Its volume loses those that Git tracked, and the others stay. To remove one, ${removalText(path, ['/FILE'])}`,
    ),
  ];
}

function removalText({ writer }: MountedPath, names: readonly string[]): string {
  if (writer === undefined) return 'use a service that mounts the path without :ro';
  const named = names.length > NAMES_IN_COMMAND_MAX ? names.slice(0, 1) : names;
  const paths = named.map((name) => shellQuoted(posix.join(writer.target, decodeFileName(name))));
  const command = `run "shoal service exec --user 0 ${writer.service} -- rm -rf ${paths.join(' ')}"`;
  return named === names ? command : `${command}, and likewise for the others`;
}

function namesOf(shown: string, all: readonly string[]): string {
  const names = all.slice(0, NAMES_MAX).map((name) => shown + decodeFileName(name));
  return names.join(', ') + (all.length > NAMES_MAX ? ` and ${all.length - NAMES_MAX} more` : '');
}
