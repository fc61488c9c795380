/** A file, link or folder of a build context, an archive or a base image. A text is a regular file with this content. */
export type CaseFile =
  | string
  | ({ readonly content: string } & Attributes)
  /** A folder with this mode. Parents that a tree does not list have mode 755. */
  | ({ readonly folder: number } & Omit<Attributes, 'mode'>)
  | { readonly link: string }
  /** Another name for a file that comes earlier in the same tree. */
  | { readonly hardLink: string }
  | { readonly archive: CaseFiles; readonly compression?: Compression }
  /** A program of this machine. */
  | { readonly program: string };

interface Attributes {
  readonly mode?: number;
  readonly owner?: readonly [uid: number, gid: number];
  /** Extended attributes in hexadecimal digits. Only archives and images have them. */
  readonly xattrs?: Texts;
}

export type Compression = 'gzip' | 'bzip2' | 'xz' | 'zstd';

/** Files by their relative path. In a path, the characters U+DC80 to U+DCFF stand for the bytes 0x80 to 0xff. */
export type CaseFiles = Readonly<Record<string, CaseFile>>;

type Texts = Readonly<Record<string, string>>;

/** A Dockerfile with the files and options of its build. It is plain JSON. */
export interface BuildCase {
  readonly dockerfile: string;
  /** The context, with its ignore files. */
  readonly files?: CaseFiles;
  readonly buildArgs?: Texts;
  readonly labels?: Texts;
  /** Content by id. */
  readonly secrets?: Texts;
  /** Named contexts: the files of a folder, or an address such as `docker-image://busybox`. */
  readonly contexts?: Readonly<Record<string, CaseFiles | string>>;
  /** Ids of SSH agents that the client offers. */
  readonly ssh?: readonly string[];
  readonly target?: string;
  /** Further options of the client, such as `--add-host=db:192.0.2.1`. */
  readonly flags?: readonly string[];
  /** Exports files instead of an image: `type=tar` or `type=local`, with options other than `dest`. */
  readonly output?: string;
  /** Builds with the classic builder instead of BuildKit. */
  readonly isClassic?: boolean;
}

/** Builds by their name. */
export type BuildCases = Readonly<Record<string, BuildCase>>;

/** Returns a case as text for a report: the Dockerfile, then one line for each other field. */
export function printCase({ dockerfile, ...rest }: BuildCase): string {
  const octalModes = (key: string, value: unknown): unknown =>
    (key === 'mode' || key === 'folder') && typeof value === 'number' ? `0o${value.toString(8)}` : value;
  const fields = Object.entries(rest).map(([name, value]) => `${name}: ${JSON.stringify(value, octalModes)}`);
  return [dockerfile.trimEnd(), '---', ...fields.filter((line) => !/: (\{\}|\[\])$/.test(line))].join('\n');
}
