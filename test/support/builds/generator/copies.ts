import { createHash } from 'node:crypto';
import { posix } from 'node:path';
import { PORTS, SERVED_FILES } from '../fixtures.ts';
import { patternFor, wildcardFor } from './contexts.ts';
import { type Draft, ifBuildkit, ifNewer, type Paths, type Stage } from './draft.ts';
import { otherSource, REPOSITORY_URL, type Source } from './sources.ts';
import { heredoc, maybeVariable, textLines } from './words.ts';

/* COPY and ADD. */

const FOLDER_TARGETS =
  '/app/ /app/ / / ./ . rel/ ../ /new/deep/ /app/. /srv/ /srv/shared/x/ /lib/ /var/run/ /tmp/';
/** What these become depends on the source, and on what the stage has there. */
const OPEN_TARGETS =
  '/app /name rel /new/deep/name /tmp /lib /srv/data /srv/data/to-own /var/run /lib/libz.so .. /a.txt';
const NUMERIC_OWNERS = '7 7:8 0:0 101:200 65534:65534';
const NAMED_OWNERS = 'web web:other root:other 7:web web:8';
const OCTAL_MODES = '644 0755 600 0777 4755 2770 1777 0 440';
const SYMBOLIC_MODES = '+x u+x go-rwx a=rX u=rwx,go=rx g+s o+t g=u a-w,u+w =r u+s';

/** Returns a COPY or ADD instruction. */
export function copy(draft: Draft, stage: Stage): string {
  const { choose, context } = draft;
  const system = context.folders.find((name) => name === 'rootfs' || name === 'clash');
  const archive = context.files.find((name) => /^p(\.tar|acked)/.test(name));
  return choose.weighted(
    [10, () => fromPaths(draft, stage, choose.word('COPY COPY COPY ADD'), context)],
    [draft.stages.length > 0 ? 6 : 2.5, () => copyFrom(draft, stage, otherSource(draft))],
    [archive === undefined ? 0 : 12, () => addArchive(draft, stage, archive ?? '')],
    [
      system === undefined ? 0 : 3,
      () => [choose.word('COPY COPY ADD'), ...flags(draft, stage), system, '/'].join(' '),
    ],
    [ifBuildkit(draft, 1.5), () => inlineFiles(draft, stage)],
    [1, () => addUrl(draft, stage)],
    [ifBuildkit(draft, 0.4), () => addRepository(draft, stage)],
    [ifNewer(draft, 4), () => withParents(draft, stage)],
  );
}

/** Returns a COPY instruction with `--from`. */
export function copyFrom(draft: Draft, stage: Stage, { name, paths }: Source): string {
  return fromPaths(draft, stage, `COPY --from=${name}`, paths);
}

function fromPaths(draft: Draft, stage: Stage, start: string, paths: Paths): string {
  const { choose } = draft;
  const sources = choose.several(1, choose.oneOf([1, 1, 3]), () => source(draft, paths));
  const excludes = choose.chance(ifNewer(draft, 0.4)) ? excludeFlags(draft, paths) : [];
  const isSingle = sources.length === 1 && !/[*?[]/.test(sources.join());
  const words = [...sources, target(draft, stage, isSingle)].map((path) =>
    maybeVariable(draft, stage, path, 0.06),
  );
  return [start, ...flags(draft, stage), ...excludes, pathList(draft, words)].join(' ');
}

function source(draft: Draft, { files, folders }: Paths): string {
  const { choose } = draft;
  const all = [...files, ...folders];
  const linked = files.filter((path) => /(^|\/)(soft|sub|lib|link)\//.test(path));
  const isContext = files === draft.context.files;
  if (all.length === 0) return '.';
  const path = choose.weighted(
    [files.length > 0 ? 4 : 0, () => literal(draft, choose.oneOf(files))],
    [folders.length > 0 ? 5 : 0, () => choose.oneOf(folders) + choose.oneOf(['', '', '/', '/.'])],
    [4, () => wildcardFor(choose, choose.oneOf(all))],
    [linked.length > 0 ? 2 : 0, () => wildcardFor(choose, choose.oneOf(linked))],
    // A name that is not UTF-8 can only be copied with its folder.
    [isContext && !Object.keys(draft.files).join().isWellFormed() ? 15 : 0, () => '.'],
    [isContext ? 1 + 6 / all.length : 0, () => choose.word('. . ./ / * */')],
    [0.3, () => choose.word('none* none/* **/*.txt')],
  );
  return choose.chance(0.75) ? path : choose.word(draft.isClassic ? './ /' : './ / / ../ x/../') + path;
}

/**
 * Escapes the characters of a name that mean something in patterns or in a Dockerfile. Docker misses the files of `[*]`,
 * `[?]` and of a first `!`, so it gets wildcards that match them; buildkit/context-files.test.ts has the other forms.
 */
function literal({ escape: mark }: Draft, path: string): string {
  return path.replace(/\[|^!/g, '[$&]').replace(/[$'"]/g, `${mark}$&`).replace(/^-/, './-');
}

function pathList({ choose }: Draft, paths: readonly string[]): string {
  return /\s/.test(paths.join('')) || choose.chance(0.1) ? JSON.stringify(paths) : paths.join(' ');
}

function target(draft: Draft, stage: Stage, isSingle: boolean): string {
  const { choose } = draft;
  if (choose.chance(isSingle ? 0.35 : 0.04)) return choose.word(OPEN_TARGETS);
  if (choose.chance(0.55)) return choose.chance(0.05) ? '/with blank/' : choose.word(FOLDER_TARGETS);
  const folder = `out${draft.nextNumber()}`;
  stage.paths.folders.push(folder);
  return `/${folder}/`;
}

function flags(draft: Draft, stage: Stage): string[] {
  const { choose } = draft;
  const link = choose.maybe(ifBuildkit(draft, 0.15), () =>
    choose.word('--link --link --link=true --link=false'),
  );
  // A linked layer has no /etc/passwd to look names up in.
  const knowsNames = stage.hasShell && link.length === 0;
  const owner = (): string => choose.word(knowsNames && choose.chance(0.6) ? NAMED_OWNERS : NUMERIC_OWNERS);
  const mode = (): string => choose.word(choose.chance(ifNewer(draft, 0.7)) ? SYMBOLIC_MODES : OCTAL_MODES);
  return choose.shuffled([
    ...link,
    ...choose.maybe(0.25, () => `--chown=${maybeVariable(draft, stage, owner())}`),
    ...choose.maybe(
      ifBuildkit(draft, 0.22),
      () => `--chmod=${maybeVariable(draft, stage, mode(), ifNewer(draft, 0.2))}`,
    ),
  ]);
}

function excludeFlags({ choose }: Draft, { files, folders }: Paths): string[] {
  const pattern = (): string => {
    const path = choose.oneOf(['a.txt', ...files, ...folders]);
    return patternFor(choose, choose.chance(0.5) ? path : posix.basename(path));
  };
  const patterns = [...choose.several(1, 2, pattern), ...choose.maybe(0.15, () => `!${pattern()}`)];
  return patterns.map((text) => `--exclude=${text}`);
}

/** One source only, so that `peer-dialect.ts` can write the same copy without the flag. */
function withParents(draft: Draft, stage: Stage): string {
  const { choose } = draft;
  const from = choose.chance(0.25) ? otherSource(draft) : undefined;
  const { files, folders } = from?.paths ?? draft.context;
  const path = choose.oneOf([...files, ...folders, 'none*'].filter((name) => name !== '.'));
  const [top = '', ...rest] = path.split('/');
  const hasPivot = rest.length > 0 && choose.chance(0.3);
  const pattern = hasPivot
    ? `${top}/./${patternFor(choose, rest.join('/'))}`
    : choose.oneOf(['', '', './', '/']) + patternFor(choose, path);
  const start = ['COPY --parents', ...(from ? [`--from=${from.name}`] : []), ...flags(draft, stage)];
  return [...start, pattern, target(draft, stage, false)].join(' ');
}

function unpackFlag(draft: Draft): string[] {
  return draft.choose.maybe(ifNewer(draft, 0.6), () =>
    draft.choose.word('--unpack --unpack=true --unpack=false'),
  );
}

function addArchive(draft: Draft, stage: Stage, name: string): string {
  const { choose } = draft;
  const sources = [
    choose.oneOf([name, name, name, `${name.slice(0, 3)}*`]),
    ...choose.maybe(0.15, () => 'a.txt'),
  ];
  const words = [...sources, target(draft, stage, sources.length === 1)];
  return ['ADD', ...flags(draft, stage), ...unpackFlag(draft), pathList(draft, words)].join(' ');
}

function addUrl(draft: Draft, stage: Stage): string {
  const { choose } = draft;
  const name = choose.oneOf(['notes.txt', 'notes.txt', 'pack.tar.gz', 'pack.tar.gz', 'with%20blank', '']);
  const url = `http://127.0.0.1:${PORTS.files}/${name}${choose.oneOf(['', '?dated'])}`;
  const digest = createHash('sha256').update(SERVED_FILES['notes.txt']).digest('hex');
  const checksum = choose.maybe(
    ifBuildkit(draft, name === 'notes.txt' ? 0.5 : 0.03),
    () => `--checksum=sha256:${digest}`,
  );
  const words = [maybeVariable(draft, stage, url), target(draft, stage, true)];
  return ['ADD', ...flags(draft, stage), ...checksum, ...unpackFlag(draft), pathList(draft, words)].join(' ');
}

function addRepository(draft: Draft, stage: Stage): string {
  const { choose } = draft;
  const suffix = choose.chance(ifNewer(draft, 0.7))
    ? choose.word('?ref=v1 ?branch=main&subdir=sub ?tag=v1 ?keep-git-dir=true')
    : choose.oneOf(['', '#main', '#v1', '#main:sub', '#:sub']);
  const keep = choose.maybe(0.3, () =>
    choose.word('--keep-git-dir --keep-git-dir=true --keep-git-dir=false'),
  );
  const words = [REPOSITORY_URL + suffix, target(draft, stage, true)];
  return ['ADD', ...flags(draft, stage), ...keep, pathList(draft, words)].join(' ');
}

function inlineFiles(draft: Draft, stage: Stage): string {
  const { choose } = draft;
  const names = choose.oneOf([['EOF'], ['EOF'], ['file.txt'], ['one', 'two']]);
  const documents = names.map((name) => heredoc(draft, name, textLines(draft)));
  const sources = [...documents.map(({ word }) => word), ...choose.maybe(0.1, () => 'a.txt')];
  const to = target(draft, stage, sources.length === 1).replace(' ', '-');
  const line = [choose.word('COPY COPY ADD'), ...flags(draft, stage), ...sources, to].join(' ');
  return line + documents.map(({ body }) => body).join('');
}
