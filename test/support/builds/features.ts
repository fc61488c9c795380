/*
 * The features of Dockerfiles and contexts, as BuildKit's reference and the parsers of its instructions list them. Each
 * pattern finds its feature in the text of `printCase`.
 */

const INSTRUCTIONS =
  'ADD ARG CMD COPY ENTRYPOINT ENV EXPOSE FROM HEALTHCHECK LABEL MAINTAINER ONBUILD RUN SHELL STOPSIGNAL USER VOLUME WORKDIR';

const FLAGS = {
  FROM: 'platform',
  COPY: 'from chown chmod link parents exclude',
  ADD: 'chown chmod link exclude checksum keep-git-dir unpack',
  RUN: 'mount network=default network=none network=host security=sandbox security=insecure',
  HEALTHCHECK: 'interval timeout start-period start-interval retries',
};

const MOUNT_OPTIONS = {
  bind: 'target dst destination source src from rw readwrite ro readonly',
  cache: 'target id from source sharing=shared sharing=locked sharing=private ro readonly mode uid gid',
  tmpfs: 'target size',
  secret: 'id source target env required mode uid gid',
  ssh: 'id target required mode uid gid',
};

const MODIFIERS = ':- - :+ + :? ? # ## % %% / //';
const EXPANDING = 'ADD ARG COPY ENV EXPOSE FROM LABEL STOPSIGNAL USER VOLUME WORKDIR';
const WITH_JSON_FORM = 'ADD CMD COPY ENTRYPOINT RUN SHELL VOLUME';
const TRIGGERS = 'ADD ARG COPY ENV RUN WORKDIR';

const OTHERS: Readonly<Record<string, RegExp>> = {
  'syntax directive': /^# syntax=docker\//m,
  'syntax directive with a mirror': /^# syntax=mirror/m,
  'escape directive': /^# escape=`/m,
  'check directive': /^# check=/m,
  'continued line with a comment': /\\\n +# comment/,
  'keyword in lower case': /^copy /m,
  'Windows line ends': /\r\n/,
  'byte order mark': /^\ufeff/,
  'ARG before FROM': /^ARG [\s\S]*^FROM .*\$IMAGE/m,
  'predefined ARG': /^ARG .*TARGETOS/m,
  'proxy argument': /^buildArgs: .*HTTP_PROXY/m,
  'ENV without =': /^ENV \w+ /m,
  'FROM scratch': /^FROM scratch/m,
  'FROM a stage': /^FROM base\d/m,
  'FROM a named context': /^FROM extra/m,
  'FROM an image with triggers': /^FROM triggers/m,
  'COPY over a link of the base image': /^FROM linked[\s\S]*^COPY .*rootfs \/$/m,
  'COPY from a stage by number': /^COPY --from=\d/m,
  'COPY from an image': /^COPY --from=busybox/m,
  'COPY of several sources': /^COPY [^-[]\S* \S+ \S+$/m,
  'source with *': /^COPY [\w/]*\*/m,
  'source with ?': /^COPY [\w/]*\?/m,
  'source with a class': /^COPY [\w/]*\[[\^a]/m,
  'source above the context': /^COPY \.\.\//m,
  'wildcard below a link': /^COPY .*soft\/\S*\*/m,
  'owner by name': /--chown=web:other/,
  'symbolic mode': /--chmod=[ugoa]/,
  '--parents with **': /--parents.* \S*\*\*\//,
  '--parents with a pivot': /--parents.*\w\/\.\//,
  'ADD of a URL': /^ADD .*http:\S+notes/m,
  'ADD of a Git repository': /^ADD .*\.git#main:sub/m,
  'Git address with a query': /\.git\?/,
  'heredoc as a script': /^RUN <<EOF/m,
  'heredoc with an interpreter': /^#!/m,
  'heredoc as input': /cat <<EOF/,
  'heredoc without tabs': /<<-EOF/,
  'heredoc without expansion': /<<"EOF"/,
  'heredocs in COPY': /^COPY .*<<\S+ <</m,
  'mount without a target': /--mount=(?!\S*(target|dst|destination|secret|ssh)\b)\S+ see/i,
  'mount with a variable': /--mount=\S*(uid|gid|mode|sharing)=\$/,
  'secret with a relative target': /type=secret\S*target=key/,
  'one locked cache twice': /id=apt\b.*id=apt\b/,
  'ignore file with an exception': /"\.dockerignore":"[^"]*\\n!\*\*/,
  'ignore file of the Dockerfile': /"Dockerfile\.dockerignore"/,
  'hard link': /"hardLink"/,
  'dangling link': /"link":"nowhere"/,
  'set-uid bit': /0o4755/,
  'name that is not UTF-8': /\\udce9/,
  'named context: folder': /^contexts: .*"a\.txt"/m,
  'named context: image': /^contexts: .*docker-image:/m,
  'named context: Git': /^contexts: .*\.git/m,
  'named context in place of a stage': /^contexts: .*"base\d"/m,
  target: /^target: /m,
  'label of the client': /^labels: /m,
  'output as a folder': /^output: "type=local/m,
  'output as an archive': /^output: "type=tar/m,
  'unknown instruction': /^RUNN /m,
};

type Feature = readonly [name: string, pattern: RegExp];

function forEachWord(words: string, featureOf: (word: string) => Feature): Feature[] {
  return words.split(' ').map(featureOf);
}

function line(pattern: string): RegExp {
  return new RegExp(`^${pattern}`, 'm');
}

export const FEATURES: readonly Feature[] = [
  ...forEachWord(INSTRUCTIONS, (name) => [name, line(`${name} `)]),
  ...Object.entries(FLAGS).flatMap(([name, flags]) =>
    forEachWord(flags, (flag) => [`${name} --${flag}`, line(`${name} .*--${flag}`)]),
  ),
  ...Object.entries(MOUNT_OPTIONS).flatMap(([type, options]) =>
    forEachWord(options, (option) => [
      `${type} mount with ${option}`,
      new RegExp(`type=${type}\\S*,${option}\\b`),
    ]),
  ),
  ...forEachWord(MODIFIERS, (signs) => [
    `modifier ${signs}`,
    new RegExp(`\\$\\{\\w+${signs.replace(/./g, '[$&]')}[^#%/]`),
  ]),
  ...forEachWord(EXPANDING, (name) => [`variable in ${name}`, line(`${name} .*\\$`)]),
  ...forEachWord(WITH_JSON_FORM, (name) => [`JSON form of ${name}`, line(`${name} \\["`)]),
  ...forEachWord(TRIGGERS, (name) => [`ONBUILD ${name}`, line(`ONBUILD ${name} `)]),
  ...forEachWord('gzip bzip2 xz zstd', (name) => [
    `archive with ${name}`,
    line(`ADD p\\.t[\\s\\S]*"${name}"`),
  ]),
  ...Object.entries(OTHERS),
];
