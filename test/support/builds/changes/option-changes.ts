import type { BuildCase } from '../build-case.ts';
import { ALL, before, type ChangeMaker, NONE } from './change.ts';

/* Changes of the client's options. */

/** Options that the instructions of generated builds may show. The classic builder leaves them out of its keys. */
const BUILDKIT_FLAGS = [
  ...['--shm-size=4m', '--ulimit=nofile=256:512', '--add-host=other:192.0.2.2'],
  '--build-arg=BUILDKIT_SANDBOX_HOSTNAME=other',
];

export const changeBuildArg: ChangeMaker = (choose, { buildArgs = {}, dockerfile }) => {
  const declared = [...dockerfile.matchAll(/\bARG\s+(\w+)/gi)].map(([, name = '']) => name);
  // A proxy argument also reaches the instructions before its declaration, whose keys do not cover it.
  const names = [...declared, ...Object.keys(buildArgs), 'B'].filter((name) => !/_proxy$/i.test(name));
  const name = choose.oneOf(names);
  const value = choose.oneOf(name.startsWith('IMAGE') ? ['busybox', 'linked'] : ['new', '', '9', undefined]);
  const apply = (given: BuildCase): BuildCase => {
    const others = Object.entries(given.buildArgs ?? {}).filter(([key]) => key !== name);
    return {
      ...given,
      buildArgs: { ...Object.fromEntries(others), ...(value !== undefined && { [name]: value }) },
    };
  };
  return { name: `build argument ${name}=${value}`, apply, unaffected: NONE };
};

export const changeFlag: ChangeMaker = (choose, { isClassic, flags = [] }) => {
  if (isClassic) return undefined;
  const nameOf = (text: string): string => text.replace(/=[^=]*$/, '');
  const shown = BUILDKIT_FLAGS.filter((flag) => flags.some((own) => nameOf(own) === nameOf(flag)));
  const flag = choose.oneOf(shown.length > 0 ? shown : BUILDKIT_FLAGS);
  return {
    name: flag,
    apply: (given) => ({
      ...given,
      flags: [...(given.flags ?? []).filter((own) => nameOf(own) !== nameOf(flag)), flag],
    }),
    unaffected: (parts) => before(parts, ({ kind }) => kind === 'run' || kind === 'onbuild'),
  };
};

export const changeBaseImage: ChangeMaker = (choose, { isClassic, dockerfile }) => {
  const [name, other] = choose.shuffled(['busybox', 'linked']) as [string, string];
  if (isClassic || !dockerfile.includes(name)) return undefined;
  return {
    name: `${other} in place of ${name}`,
    apply: (given) => ({ ...given, contexts: { ...given.contexts, [name]: `docker-image://${other}` } }),
    unaffected: NONE,
  };
};

export const changeTarget: ChangeMaker = (choose, { dockerfile, labels }, parts) => {
  const names = parts.flatMap(({ stageName }) => stageName ?? []);
  if (names.length === 0) return undefined;
  const target = choose.oneOf(names);
  // The classic builder adds the labels to the target as instructions.
  const unaffected = dockerfile.includes('TARGETSTAGE') || labels ? NONE : ALL;
  return { name: `target ${target}`, apply: (given) => ({ ...given, target }), unaffected };
};
