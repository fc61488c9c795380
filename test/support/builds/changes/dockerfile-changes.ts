import type { BuildCase } from '../build-case.ts';
import { before, type Change, type ChangeMaker } from './change.ts';
import { outlineOf, type Part, replacing } from './outline.ts';

/* Changes of one instruction. The instructions before it are unaffected. */

/** The keywords that a rule applies to, what it finds in their instructions, and replacements to choose from. */
type Rule = readonly [kinds: string, found: RegExp, ...replacements: string[]];

const KEYWORD = /^\s*\w+/g;

const RULES: readonly Rule[] = [
  ['from', /\bbusybox\b/g, 'linked'],
  ['from', /\b(linked|triggers|scratch)\b/g, 'busybox'],
  ['copy add', KEYWORD, '$& --chown=9', '$& --chown=web'],
  ['copy add', /--chown=\S+/g, '--chown=9:10', '--chown=0', ''],
  ['copy', /^\s*\w+(?=\s+[^-\s])/g, 'ADD'],
  ['add', KEYWORD, 'COPY'],
  ['copy add', /\/(?="?\]?\s*$)/g, '', '/more/'],
  ['copy add', /(?<=\w)(?="?\]?\s*$)/g, '/', '2'],
  ['copy add', /(\s[^-\s<[]\S*)(\s[^-\s<]\S*)(?=\s\S)/g, '$2$1', '$1', '$2'],
  ['copy add', /\s[\w.][\w./-]*(?=\s\S)/g, '$&*', '$&/.', ' a.txt'],
  ['copy run', /(?<=from=)(busybox|linked)/g, 'busybox', 'linked'],
  ['add', /notes\.txt|pack\.tar\.gz/g, 'index.html', 'with%20blank'],
  ['run', /\bsee \d+/g, '$& /srv', '$& .'],
  ['env arg label', /=/g, '=x', '=$B'],
  ['arg', /=\S*/g, ''],
  ['workdir', /(?<=\S)(?=\s*$)/g, '/more', '2'],
  ['user', /(?<=^\s*\w+\s+)\S+/g, 'root', '101:200', '55'],
  ['shell', /\[/g, '["env", "C=of-shell", '],
  ['onbuild', /^\s*\w+\s+/g, ''],
];

const BUILDKIT_RULES: readonly Rule[] = [
  ['copy add', KEYWORD, '$& --chmod=700', '$& --link', '$& --exclude=*.txt', '$& --exclude=**/*.json'],
  ['copy', KEYWORD, '$& --parents'],
  ['add', KEYWORD, '$& --unpack=false', '$& --unpack=true'],
  ['add', /(?<=repo\.git)\S*/g, '', '#main:sub'],
  ['copy add run', /\s--\S+/g, ''],
  ['copy add', /--chmod=\S+/g, '--chmod=711', '--chmod=o+w'],
  ['copy add', /(?<=--exclude=)/g, '!', '**/', 'x'],
  ['copy add run', /<<(-?)(\w+)/g, '<<$1"$2"', '<<-$2'],
  ['copy add run', /<<(-?)["'](\w+)["']/g, '<<$1$2'],
  ['copy add', /(?<=<<.*\n)/g, 'more\n', '$A\n'],
  ['run', /(?<=<<.*\n(#!.*\n)?)(?!#!)/g, 'touch /tmp/more\n'],
  ['run', /(?<=--mount=\S*),\w+(=[^\s,]*)?/g, ''],
  ['run', /--mount=\S*type=(cache|secret|ssh)\S*/g, '$&,uid=9', '$&,gid=9', '$&,mode=0751'],
  ['run', /--mount=(?!\S*type=(secret|ssh))\S+/g, '$&,ro', '$&,rw'],
  ['run', /--mount=\S*type=tmpfs\S*/g, '$&,size=3m'],
  ['run', /--mount=\S*type=secret\S*/g, '$&,env=B', '$&,required'],
  ['run', /(?<=--mount=\S*(source|src)=)[^\s,]+/g, '.', 'a.txt'],
  ['run', /(?<=--mount=\S*(target|dst|destination|id)=[^\s,]+)(?=[\s,])/g, 'x'],
];

/** Instructions whose effect later ones show. */
const INSERTED = [
  ...[
    'USER 55',
    'USER web:other',
    'WORKDIR /other',
    'WORKDIR more',
    'SHELL ["env", "A=of-shell", "sh", "-c"]',
  ],
  ...['ENV A=new', 'ENV B=$A', 'ARG A', 'ARG B=new', 'ARG C', 'COPY a.txt /srv/', 'VOLUME /tmp'],
];

export const changeInstruction: ChangeMaker = (choose, { isClassic }, parts) => {
  const rules = isClassic ? RULES : [...RULES, ...BUILDKIT_RULES];
  const places = rules.map(([kinds, found, ...replacements]) =>
    parts
      .filter(({ kind }) => kinds.split(' ').includes(kind))
      .flatMap(({ text }) =>
        [...text.matchAll(found)].map(({ index }) => ({ text, found, index, replacements })),
      ),
  );
  const possible = places.filter((list) => list.length > 0);
  if (possible.length === 0) return undefined;
  const { text, found, index, replacements } = choose.oneOf(choose.oneOf(possible));
  const atIndex = Object.assign(new RegExp(found.source, 'y'), { lastIndex: index });
  return edit(text, text.replace(atIndex, choose.oneOf(replacements)));
};

export const insertInstruction: ChangeMaker = (choose, _given, parts) => {
  const { text } = choose.oneOf(parts.filter(({ stage }) => stage >= 0));
  return edit(text, `${text}${choose.oneOf(INSERTED)}\n`);
};

export const removeInstruction: ChangeMaker = (choose, _given, parts) => {
  const removable = parts.filter(({ kind }) => kind !== 'from');
  return removable.length === 0 ? undefined : edit(choose.oneOf(removable).text, '');
};

export const swapInstructions: ChangeMaker = (choose, _given, parts) => {
  const pairs = parts.slice(1).map((second, at) => [parts[at] as Part, second] as const);
  const swappable = pairs.filter((pair) => pair.every(({ kind }) => kind !== 'from'));
  if (swappable.length === 0) return undefined;
  const [{ text: first }, { text: second }] = choose.oneOf(swappable);
  const apply = (given: BuildCase): BuildCase => ({
    ...given,
    dockerfile: given.dockerfile.replace(first + second, () => second + first),
  });
  return { name: `swap ${JSON.stringify([first, second])}`, apply, unaffected: beforeDifference };
};

function edit(text: string, replacement: string): Change {
  const name = `replace ${JSON.stringify(text)} by ${JSON.stringify(replacement)}`;
  return { name, apply: replacing(text, replacement), unaffected: beforeDifference };
}

const beforeDifference: Change['unaffected'] = (parts, given) => {
  const earlier = outlineOf(given);
  return before(parts, ({ text }, at) => text !== earlier[at]?.text);
};
