/* How the folders of a Compose project appear in images and volumes. */

/** The name of the folder, or single file, at the top of its image or volume. */
export const FILES = 'files';

/** The user and group of files that belong to the first task that mounts them writable and is not root. Debian reserves it. */
export const UNCLAIMED_ID = 65_501;

/** Returns the tag of an image with a project's files. Equal tags mean equal files. */
export function filesTag(count: number, fingerprint: string): string {
  return `${count}-${fingerprint}`;
}

export function parseFilesTag(image: string): { count: number; fingerprint: string } | undefined {
  const [, count, fingerprint] = /:(\d+)-([0-9a-f]+)(@|$)/.exec(image) ?? [];
  return fingerprint === undefined ? undefined : { count: Number(count), fingerprint };
}

/** The name of the `FolderManifest`, beside `FILES` in an image. */
export const MANIFEST = 'manifest.json';

/** Says which files deployments may delete. Names are in latin1 form: empty for the top, else with a leading slash. */
export interface FolderManifest {
  /** The files and folders of the image that are known to be the project's. */
  readonly tracked: readonly string[];
  /** The paths with `x-shoal-path: files`. */
  readonly owned: readonly string[];
  /** What the image lacks although the project has not removed it: data, and what is not checked out. */
  readonly spared: readonly string[];
}

/** That of an image of 0.5.0. */
export const NO_MANIFEST: FolderManifest = { tracked: [], owned: [], spared: [] };

/** Returns a function that tells whether a deployment deletes a file that an earlier one has sent, and its own image lacks. */
export function deletionRuleOf({
  owned,
  spared,
}: FolderManifest): (name: string, wasTracked: boolean) => boolean {
  const deletes = new Map([
    ...owned.map((name) => [comparableName(name), true] as const),
    ...spared.map((name) => [comparableName(name), false] as const),
  ]);
  return (name, wasTracked) =>
    withParents(comparableName(name)).flatMap((each) => deletes.get(each) ?? [])[0] ?? wasTracked;
}

/** Returns a name and those of the folders around it, the innermost first. */
export function withParents(name: string): string[] {
  return name.split('/').map((_part, at, parts) => parts.slice(0, parts.length - at).join('/'));
}

/** Returns a name in latin1 form as a key. A Mac may store accents decomposed (NFD), while its Git prints them composed. */
export function comparableName(name: string): string {
  if (!/[\x80-\xff]/.test(name)) return name;
  const composed = (part: string): string => {
    const text = new TextDecoder().decode(Uint8Array.from(part, (char) => char.charCodeAt(0)));
    return text.includes('\ufffd') ? `\0${part}` : text.normalize('NFC');
  };
  return name.split('/').map(composed).join('/');
}

const DESKTOP_FILES: ReadonlySet<string> = new Set([
  ...['.ds_store', '.appledouble', '.lsoverride', '.localized', 'icon\r', '__macosx'],
  ...['.spotlight-v100', '.trashes', '.fseventsd', '.temporaryitems'],
  ...['thumbs.db', 'thumbs.db:encryptable', 'ehthumbs.db', 'desktop.ini', '$recycle.bin', '.directory'],
]);
/** The attributes of macOS, Vim's swap files, and the origin of a download in WSL. */
const DESKTOP_PATTERN = /^\._|^\..+\.sw[op]$|:Zone\.Identifier$/;

/** Whether a path is, or lies in, something that a desktop writes by itself, such as `.DS_Store`. */
export function isDesktopFile(path: string): boolean {
  return path.split('/').some((part) => DESKTOP_FILES.has(part.toLowerCase()) || DESKTOP_PATTERN.test(part));
}
