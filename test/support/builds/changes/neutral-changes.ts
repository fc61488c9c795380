import type { BuildCase } from '../build-case.ts';
import { ALL, before, type Change, type ChangeMaker } from './change.ts';
import { type Part, readsFiles, replacing } from './outline.ts';

/* Changes that leave instructions cached, also those after the changed place. */

/** A name that `prepared` adds to the ignore files of every case. */
export const IGNORED_NAME = 'ignored.log';

const METADATA = [
  ...['LABEL version=2', 'EXPOSE 99', 'CMD ["new"]', 'ENTRYPOINT new', 'HEALTHCHECK CMD new', 'STOPSIGNAL 3'],
  ...['VOLUME /new', 'MAINTAINER new', 'ONBUILD LABEL later=1'],
];

/** COPY or ADD of plain paths, or of nothing from the context. */
const NAMES_ITS_FILES = /^\w+( --\S+)*( \w[\w-]*(\.\w+)?(\/\w[\w.-]*)*)+ \S+\n$|--from=/;

function keepingImage(name: string, apply: Change['apply']): Change {
  return { name, apply, unaffected: ALL, keeps: 'image' };
}

function inserting({ text }: Part, line: string): Change['apply'] {
  return replacing(text, `${text}${line}\n`);
}

function withFile(name: string): Change['apply'] {
  return (given) => ({ ...given, files: { ...given.files, [name]: 'new\n' } });
}

function withArg(name: string): Change['apply'] {
  return (given) => ({ ...given, buildArgs: { ...given.buildArgs, [name]: 'http://127.0.0.1:1' } });
}

/** Returns a change after which both builders give the same image from their cache. */
export const changeNothing: ChangeMaker = (choose, _given, parts) => {
  const namesItsFiles = parts.every(
    (part) => !readsFiles(part) || (part.kind !== 'run' && NAMES_ITS_FILES.test(part.text)),
  );
  return choose.weighted(
    [1, () => ({ ...keepingImage('later modification times', (given) => given), laterBy: 3600 })],
    [1, () => keepingImage('add a comment', inserting(choose.oneOf(parts), '# new'))],
    [1, () => keepingImage('add an ignored file', withFile(IGNORED_NAME))],
    [0.5, () => keepingImage('add an undeclared argument', withArg('UNDECLARED'))],
    [namesItsFiles ? 2 : 0, () => keepingImage('add a file that no step reads', withFile('unread'))],
  );
};

/** Returns a change that BuildKit leaves out of the keys on purpose. Instructions may show it when they are executed. */
export const changeUnkeyed: ChangeMaker = (choose, { isClassic, secrets = {} }) => {
  if (isClassic) return undefined;
  const ids = Object.keys(secrets);
  if (ids.length === 0) return keepingImage('add a proxy argument', withArg('FTP_PROXY'));
  const id = choose.oneOf(ids);
  return keepingImage(`change the secret ${id}`, (given) =>
    given.secrets?.[id] === undefined ? given : { ...given, secrets: { ...given.secrets, [id]: 'new' } },
  );
};

export const changeMetadata: ChangeMaker = (choose, { isClassic }, parts) => {
  if (isClassic) return undefined;
  const part = choose.oneOf(parts.filter(({ stage }) => stage >= 0));
  const inserted = (line: string, unaffected: Change['unaffected']): Change => ({
    name: `add ${line} after ${JSON.stringify(part.text)}`,
    apply: inserting(part, line),
    unaffected,
  });
  const variable = choose.oneOf(['ENV NEW=1', 'ARG NEW=1']);
  const beforeNextRun: Change['unaffected'] = (all) => {
    const from = all.findIndex(({ text }) => text.startsWith(variable));
    const hasTriggers = all.some(({ kind }) => kind === 'onbuild');
    return before(all, ({ kind }, at) => at > from && (hasTriggers || kind === 'run'));
  };
  const labelled: Change['apply'] = (given) => ({ ...given, labels: { ...given.labels, new: '1' } });
  return choose.weighted<Change>(
    [5, () => inserted(choose.oneOf(METADATA), ALL)],
    [2, () => inserted(variable, beforeNextRun)],
    [1, () => ({ name: 'add a label', apply: labelled, unaffected: ALL })],
  );
};

/** Executes a stage again. Its files are the same, so the stages that only copy or mount them stay cached. */
export const rebuildStage: ChangeMaker = (choose, given, parts) => {
  const names = parts
    .flatMap(({ stageName }) => stageName ?? [])
    .filter((name) => !isBase(name, given, parts));
  // The files below `.git` differ after each fetch.
  if (given.isClassic || names.length === 0 || given.dockerfile.includes('keep-git')) return undefined;
  const name = choose.oneOf(names);
  return {
    name: `rebuild the stage ${name}`,
    apply: (other) => ({ ...other, flags: [...(other.flags ?? []), `--no-cache-filter=${name}`] }),
    unaffected: (all) => all.filter(({ stageName }) => stageName !== name),
    keeps: 'files',
  };
};

function isBase(name: string, { buildArgs = {} }: BuildCase, parts: readonly Part[]): boolean {
  const others = parts.filter(
    ({ kind, stage, stageName }) => stage < 0 || (kind === 'from' && stageName !== name),
  );
  return [...others.map(({ text }) => text), ...Object.values(buildArgs)].join().toLowerCase().includes(name);
}
