import { posix } from 'node:path';
import type { BuildCase, CaseFiles } from './build-case.ts';

/** One fact about a build on which Shoal and the peer disagree. */
export interface Difference {
  /** `result`, the path of a file, or a field of the configuration. */
  readonly subject: string;
  readonly shoal: string;
  readonly peer: string;
}

type Rules = Readonly<Record<string, (difference: Difference, given: BuildCase) => boolean>>;

/** True if a build was refused because it lacked the folder of a wildcard, although these files have it. */
function missesFolderOf(result: string, files: CaseFiles = {}): boolean {
  const folder = /^refused: .*lstat \/(.+): no such file or directory$/.exec(result)?.[1];
  return folder !== undefined && Object.keys(files).some((path) => `${path}/`.startsWith(`${folder}/`));
}

/** True if a build was refused because it lacked the folder that `/./` leads to, in which the wildcard after it has no match. */
function missesPivotOf(result: string, dockerfile: string, files: CaseFiles = {}): boolean {
  const folder = /"\/(.*)": not found$/.exec(result)?.[1];
  if (folder === undefined || !(folder in files)) return false;
  const hasMatch = (pattern: string): boolean =>
    Object.keys(files).some((path) => posix.matchesGlob(path, `${folder}/${pattern}`));
  return dockerfile.match(/(?<=\/\.\/)\S*[*?[]\S*/g)?.some((pattern) => !hasMatch(pattern)) ?? false;
}

/** True if a build was refused because it could not follow one of these links. */
function missesLink(result: string, files: CaseFiles = {}): boolean {
  const missing = files[/"\/(.*)": not found$/.exec(result)?.[1] ?? ''];
  return typeof missing === 'object' && 'link' in missing;
}

/** True if two stages start from the same earlier stage. */
function hasStagesOfOneStage(dockerfile: string): boolean {
  const joined = dockerfile.replace(/[\\`][ \t\r]*\n/g, '');
  return /\sAS\s+(\S+)(\s(.*\s)?FROM\s+(--\S+\s+)?\1(?!\S)){2}/is.test(joined);
}

const WITH_BUILDKIT: Rules = {
  'A wildcard without matches': ({ shoal, peer }, { dockerfile, files, contexts = {} }) =>
    shoal === 'built'
      ? Object.values(contexts).some((source) => typeof source !== 'string' && missesFolderOf(peer, source))
      : // The copy that dockerd gets in place of `--parents` makes the client send all folders.
        peer === 'built' &&
        dockerfile.includes('--parents') &&
        (missesFolderOf(shoal, files) || missesPivotOf(shoal, dockerfile, files)),
  'Directories that `--chmod` creates': ({ shoal, peer }, { dockerfile }) =>
    dockerfile.includes('--chmod') &&
    /^directory 2?755 /.test(shoal) &&
    shoal.replace(/ \d+/, '') === peer.replace(/ \d+/, ''),
  'Files that `--exclude` leaves out': ({ shoal, peer }, { dockerfile }) =>
    shoal === 'built' &&
    /--exclude|--parents/.test(dockerfile) &&
    /failed to stat .*not a directory/.test(peer),
  'A link without a target, with `--exclude`': ({ shoal, peer }, { dockerfile, files }) =>
    shoal === 'built' && dockerfile.includes('--exclude') && missesLink(peer, files),
  "A link below a wildcard in a directory's name": ({ shoal, peer }, { dockerfile, files }) =>
    shoal === 'built' && dockerfile.includes('$') && /[*?]\w*\//.test(dockerfile) && missesLink(peer, files),
  '`COPY --parents` of `.`, or of a missing file': ({ shoal, peer }, { dockerfile }) => {
    const missing = /"\/(.*)": not found$/.exec(shoal)?.[1];
    return (
      peer === 'built' &&
      missing !== undefined &&
      dockerfile.includes('--parents') &&
      dockerfile.replaceAll('/./', '/').includes(missing)
    );
  },
  '`FROM` a directory': ({ shoal, peer }, { dockerfile, contexts = {} }) =>
    peer === 'built' &&
    shoal.includes('cannot copy to non-directory: /a.txt') &&
    Object.entries(contexts).some(
      ([name, source]) => typeof source !== 'string' && dockerfile.includes(name),
    ),
  '`source` of a cache mount without `from`': ({ shoal, peer }, { dockerfile }) =>
    shoal === 'built' &&
    peer.includes('open /missing') &&
    dockerfile.includes('type=cache,target=/m,source='),
  'A variable with a default': ({ shoal, peer }, { dockerfile }) =>
    shoal === 'built' &&
    /rules: (Undefined(Var|ArgInFrom)(, )?)+$/.test(peer) &&
    /\$\{\w+:?[-+]/.test(dockerfile),
  'A `$` in the replacement': ({ shoal, peer }, { dockerfile }) => {
    const withoutNames = (text: string): string => text.replace(/\$(\w+|\{\w+\})/g, '');
    return /\$\{\w+\/\/[^}]*\$/.test(dockerfile) && withoutNames(shoal) === withoutNames(peer);
  },
  '`RUN` after an `ENV` with an empty name': ({ shoal, peer }, { dockerfile }) =>
    shoal === 'built' && peer.endsWith('exit code: 1') && /\s(""|\$NONE)=x\s/.test(dockerfile),
  'Labels, ports and volumes of two stages': ({ subject, shoal, peer }, { dockerfile }) =>
    ['Labels', 'ExposedPorts', 'Volumes'].includes(subject) &&
    hasStagesOfOneStage(dockerfile) &&
    (shoal.match(/"[^"]*":/g)?.every((key) => peer.includes(key)) ?? false),
  'Empty mount points': ({ subject, shoal, peer }) =>
    // They show in a copy of a stage's root, and in a listing of it.
    (/\/(dev|proc|sys)$/.test(subject) && shoal === 'none' && peer.startsWith('directory ')) ||
    (/\/(dev|proc|sys) drwx/.test(peer) &&
      shoal === peer.replace(/(?<=\\n)[^\\ ]*\/(dev|proc|sys) drwxr-xr-x 0:0\\n/g, '')),
  '`mode` of a cache mount': ({ shoal, peer }, { dockerfile }) => {
    const masked = (text: string): string =>
      text.replaceAll('drwxrwxrwx', 'drwxr-xr-x').replaceAll('writable\\n', '');
    return /=cache\b/.test(dockerfile) && shoal.includes('drwxrwxrwx') && masked(shoal) === masked(peer);
  },
};

/** The working folder and the volumes of the base image `linked`, and the volumes that generated builds declare. */
const CONTAINER_FOLDER = /^\/(usr\/src|data|rel|v|srv|srv\/data)(\/|$)/;
/** The last name of such a folder, or of one around it. */
const COPIED_CONTAINER_FOLDER = /\/(src|data|rel|v|srv|shared)$/;
/** Has the names of the links to directories in generated builds. */
const WILDCARD_BELOW_LINK = /\b(soft|sub|lib|link|clash\/app)\/[^\s"]*[*?[]|[*?\]]\/[\s"]/;

function hasWildcardBelowLink({ dockerfile, buildArgs = {} }: BuildCase): boolean {
  return [dockerfile, ...Object.values(buildArgs)].some((text) => WILDCARD_BELOW_LINK.test(`${text}\n`));
}

/**
 * Returns the same build for BuildKit, if its result decides: files that the classic builder's wildcards miss can replace
 * any other file, which no rule could tell from a fault.
 */
export function buildKitTwinOf(given: BuildCase): BuildCase | undefined {
  return given.isClassic && hasWildcardBelowLink(given) ? { ...given, isClassic: false } : undefined;
}

const WITH_CLASSIC_BUILDER: Rules = {
  'Set-uid bits and capabilities': ({ shoal, peer }) =>
    shoal.replace(/^file [246](?=\d{3} )/, 'file ').replace(/ security\.capability=\w+/, '') === peer,
  'Missing working directories and volumes': ({ subject, shoal, peer }, { dockerfile }) =>
    (shoal === 'none' && peer === 'directory 755 0:0' && CONTAINER_FOLDER.test(subject)) ||
    // A copy from a stage takes such a folder to any path, and may give it another owner.
    (shoal === 'none' &&
      peer.startsWith('directory 755 ') &&
      dockerfile.includes('--from=') &&
      COPIED_CONTAINER_FOLDER.test(subject)) ||
    // `--chown` applies to a destination only if the copy creates it.
    (subject === '/usr/src' &&
      peer === 'directory 755 0:0' &&
      shoal.startsWith('directory 755 ') &&
      dockerfile.includes('--chown')) ||
    // Docker takes the missing working folder for the name of the downloaded file.
    (subject.startsWith('/usr/src') && /^ADD .*http:\S+ \.$/im.test(dockerfile)),
  'Changes of `RUN` below a `VOLUME`': ({ subject, shoal, peer }, { dockerfile }) =>
    (shoal === 'built' && /'.*(mv \/srv|rm -rf \/srv).*' returned a non-zero code/.test(peer)) ||
    (/^\/srv\/(shared|data)/.test(subject) && /chown -R 7 \/srv/.test(dockerfile)),
  'Options that a later `HEALTHCHECK` omits': ({ subject, shoal, peer }) =>
    subject === 'Healthcheck' &&
    shoal !== 'none' &&
    shoal
      .slice(1, -1)
      .split(',')
      .every((field) => peer.includes(field)),
  'Wildcards below a link': ({ shoal, peer }, given) =>
    hasWildcardBelowLink(given) &&
    (shoal.startsWith('refused')
      ? peer === 'built' && shoal.includes('with more than one source file')
      : peer === 'none' || peer.includes('no source files were specified')),
  'The group of new directories below a set-gid directory': ({ shoal, peer }) =>
    shoal === 'directory 2755 0:200' && peer === 'directory 2755 0:0',
  'A destination that ends in `/.`': ({ subject, shoal, peer }, { dockerfile }) =>
    (/^\/app(\/|$)/.test(subject) || (shoal === 'built' && /\/app\b.*not a directory/.test(peer))) &&
    /\/app\/\.(?!\w)/.test(dockerfile),
  'The destination `.`, if the working directory is missing': ({ shoal, peer }, { dockerfile }) =>
    shoal === 'built' &&
    peer.endsWith('/usr/src is not a directory') &&
    /[\s"]\.("\s*\])?\s*$/m.test(dockerfile),
  'A `VOLUME` at the path of a file': ({ shoal, peer }) =>
    shoal === 'built' && peer.includes('cannot mount volume over existing file'),
  '`RUN` after `VOLUME /`': ({ shoal, peer }, { dockerfile }) =>
    shoal === 'built' &&
    peer.includes('error during container init') &&
    /VOLUME([\s\\`]|# comment)+\/\s/i.test(dockerfile),
  // https://github.com/moby/moby/issues/40591
  'A copy after one that changed nothing': ({ shoal, peer }) =>
    shoal === 'built' && /failed to get layer \S+ layer does not exist$/.test(peer),
  '`RUN` without a command': ({ shoal, peer }) =>
    shoal === 'built' && /The command '\S+ -e?c' returned a non-zero code: 2$/.test(peer),
  '`RUN []`': ({ shoal, peer }) => peer === 'built' && shoal.endsWith('RUN requires at least one argument'),
  'A negative id': ({ shoal, peer }) => peer === 'built' && shoal.endsWith('no such user: -1'),
  '`ENV` with an empty name': ({ shoal, peer }) =>
    shoal === 'built' && peer.includes('invalid environment variable: ='),
  '`CMD` or `ENTRYPOINT` without arguments': ({ subject, shoal, peer }) =>
    (subject === 'Entrypoint' && peer === 'none' && /"-e?c",""\]$/.test(shoal)) ||
    shoal === peer.replace(/"-e?c"\]$/, (end) => `${end.slice(0, -1)},""]`),
};

/** Differences that are meant, by the words with which docs/guides/builds.md lists them. */
export const KNOWN_DIFFERENCES = { buildkit: WITH_BUILDKIT, classic: WITH_CLASSIC_BUILDER } as const;
