// biome-ignore-all lint/suspicious/noTemplateCurlyInString: Compose files have placeholders of their own
import type { Choices } from '../../builds/generator/choices.ts';
import type { Mount } from './project.ts';

/** Tasks append to each `edited.txt` and remove each `removed.txt` that they can. No task changes the other files. */
export const PROJECT_FILES: Readonly<Record<string, string>> = {
  'empty/': '',
  'site/kept.txt': 'site 1\n',
  'site/edited.txt': 'edited 1\n',
  'site/removed.txt': 'removed 1\n',
  'site/run.sh': 'true\n',
  'site/inner/kept.txt': 'inner 1\n',
  'site/inner/edited.txt': 'inner edited 1\n',
  'conf/kept.txt': 'conf 1\n',
  'conf/deep/a b.txt': 'deep 1\n',
  'app.conf': 'app 1\n',
};

/** Both images have files in this folder, which fill an empty volume. */
const SEEDED = '/seeded';
/** The VOLUME of the image `volume`. */
export const IMAGE_VOLUME = '/declared';

/** What a mount shows. The services of a project choose among a few, so that they often share one. */
export type Source = Pick<Mount, 'kind' | 'source'>;

export function chooseSources(choices: Choices): Source[] {
  const project = (...paths: string[]): Source[] => paths.map((source) => ({ kind: 'project', source }));
  const group = (): Source[] =>
    choices.weighted<Source[]>(
      [3, () => project('data')],
      [2, () => project('data', choices.word('data/sub data/sub/deeper'))],
      [1, () => project('data/one', 'data/two')],
      [1, () => project('empty')],
      [3, () => project('site')],
      [2, () => project('site', choices.word('site/inner site/uploads'))],
      [2, () => project('conf')],
      [2, () => project('app.conf')],
      [4, () => [{ kind: 'named', source: choices.word('store cache seeded') }]],
      [3, () => [{ kind: 'host', source: choices.word('srv srv srv/sub media') }]],
      [2, () => [{ kind: 'anonymous', source: '' }]],
      [1, () => [{ kind: 'tmpfs', source: '' }]],
    );
  return choices.several(1, 3, group).flat();
}

/** Returns the mounts with one more, or unchanged if they have the chosen source. */
export function withMount(choices: Choices, sources: readonly Source[], mounts: readonly Mount[]): Mount[] {
  const { kind, source } = choices.oneOf(sources);
  if (mounts.some((mount) => mount.kind === kind && mount.source === source)) return [...mounts];
  const readOnlyShare = source === '' ? 0 : source.includes('conf') ? 0.7 : 0.2;
  const mount = {
    kind,
    source,
    target: targetOf(choices, { kind, source }, mounts),
    isReadOnly: choices.chance(readOnlyShare),
    prefix: choices.weighted([6, () => './'], [1, () => '${PWD}/'], [1, () => './conf/../']),
  };
  return [...mounts, mount];
}

/** Returns a mount that no other service has. */
export function chooseDatabase(choices: Choices, service: string): Mount {
  const kind = choices.oneOf(['named', 'named', 'project', 'host', 'anonymous'] as const);
  const source = kind === 'anonymous' ? '' : `${service}-database`;
  return { kind, source, target: '/database', isReadOnly: false, prefix: './' };
}

function targetOf(choices: Choices, { kind, source }: Source, mounts: readonly Mount[]): string {
  if (source === 'seeded') return SEEDED;
  // As `/app/node_modules` hides a part of `./app`.
  const outer = mounts.find((mount) => mount.source === 'site' && !mount.isReadOnly);
  if (kind === 'anonymous' && outer !== undefined && choices.chance(0.5)) return `${outer.target}/modules`;
  return `/mnt/${[kind, ...source.split('/')].filter((part) => part !== '').join('-')}`;
}
