import { type Draft, ifNewer, type Stage } from './draft.ts';
import { otherSource, type Source } from './sources.ts';
import { maybeVariable } from './words.ts';

/** A `--mount` option of RUN. */
export interface Mount {
  /** Options such as `target=/a` and `rw`, without the type. */
  readonly options: readonly string[];
  readonly type: string;
  /** Paths that the instruction should describe. */
  readonly shown: readonly string[];
  /** A command that prints more about the mount. */
  readonly command?: string;
}

/** Returns the mounts of one instruction. */
export function mounts(draft: Draft, stage: Stage): Mount[] {
  const { choose } = draft;
  if (choose.chance(0.08)) return lockedCaches(draft);
  return choose.several(1, choose.oneOf([1, 1, 3]), () =>
    choose.weighted(
      [4, () => bind(draft)],
      [3, () => cache(draft, stage)],
      [1.5, () => tmpfs(draft)],
      [3, () => secret(draft)],
      [1, () => ssh(draft)],
    ),
  );
}

/** Returns the flag for a mount. Every value but that of `from` may come from a variable. */
export function mountFlag(draft: Draft, stage: Stage, { type, options }: Mount): string {
  const { choose } = draft;
  const typeOption = type === 'bind' && choose.chance(0.4) ? [] : [`type=${type}`];
  const fields = [...typeOption, ...choose.shuffled(options)].map((option) => {
    const [key = '', value] = option.split('=');
    if (value === undefined || key === 'from') return option;
    return `${choose.chance(0.02) ? key.toUpperCase() : key}=${maybeVariable(draft, stage, value, 0.08)}`;
  });
  return `--mount=${fields.join(',')}`;
}

function mountPoint(draft: Draft): string {
  const number = draft.nextNumber();
  return draft.choose.word('/m /m /m /mnt/deep/m m ./sub/m /srv/m /var/run/m /tmp/m') + number;
}

function targetOption({ choose }: Draft, path: string): string {
  return `${choose.word('target target target dst destination')}=${path}`;
}

function accessOption({ choose }: Draft, probability: number): string[] {
  return choose.maybe(probability, () =>
    choose.word('rw rw readwrite ro readonly rw=true rw=false ro=false readonly=true'),
  );
}

function ownerOptions({ choose }: Draft): string[] {
  return [
    ...choose.maybe(0.3, () => `uid=${choose.word('101 1234 0')}`),
    ...choose.maybe(0.25, () => `gid=${choose.word('102 200')}`),
    ...choose.maybe(0.3, () => `mode=${choose.word('0777 0440 755 0700 0444')}`),
  ];
}

function requiredOption({ choose }: Draft, isGiven: boolean): string[] {
  return choose.maybe(0.25, () =>
    choose.word(isGiven ? 'required required=true required=false' : 'required=false'),
  );
}

/** A mount cannot name a stage by its number. */
function mountedSource(draft: Draft): Source | undefined {
  const source = otherSource(draft);
  return /^\d/.test(source.name) ? undefined : source;
}

function bind(draft: Draft): Mount {
  const { choose } = draft;
  const from = choose.chance(0.4) ? mountedSource(draft) : undefined;
  const { files, folders } = from?.paths ?? draft.context;
  const sources = [...files, ...folders].filter((path) => /^[\w./-]+$/.test(path));
  const source = choose.maybe(
    0.65,
    () => choose.oneOf(['', '', '/', './', '../']) + choose.oneOf([...sources, '.']),
  );
  const path = choose.chance(0.1) ? choose.word('. /srv/data .') : mountPoint(draft);
  const hasTarget = path !== '.' || choose.chance(0.25);
  const options = [
    ...(from ? [`from=${from.name}`] : []),
    ...source.map((value) => `${choose.word('source source src')}=${value}`),
    ...(hasTarget ? [targetOption(draft, path)] : []),
    ...accessOption(draft, 0.35),
  ];
  return { type: 'bind', options: options.length > 0 ? options : ['ro'], shown: [path] };
}

function cache(draft: Draft, stage: Stage): Mount {
  const { choose } = draft;
  // Stages run in any order, so only instructions of one stage may see each other's files.
  const isShared = draft.readsCacheMounts && choose.chance(0.5);
  const name = isShared ? `of-${stage.name}` : `c${draft.nextNumber()}`;
  const hasId = choose.chance(0.5);
  const path = hasId ? mountPoint(draft) : `/cache/${name}`;
  const from = choose.chance(0.15) ? mountedSource(draft) : undefined;
  const folders = from?.paths.folders ?? [];
  const options = [
    targetOption(draft, path),
    ...(hasId ? [`id=${name}`] : []),
    ...(from ? [`from=${from.name}`] : []),
    ...choose.maybe(folders.length > 0 ? 0.8 : 0, () => `source=/${choose.oneOf(folders)}`),
    ...choose.maybe(0.35, () => `sharing=${choose.word('shared locked private')}`),
    ...accessOption(draft, 0.15),
    ...ownerOptions(draft),
  ];
  return { type: 'cache', options, shown: [path] };
}

/**
 * Returns caches that all stages share, in any order and possibly twice. BuildKit locks in the order of the targets, so
 * those follow the ids.
 */
function lockedCaches(draft: Draft): Mount[] {
  return draft.choose.several(2, 3, () => {
    const id = draft.choose.word('apt lists');
    const options = [`id=${id}`, `target=/locked/${id}${draft.nextNumber()}`, 'sharing=locked'];
    return { type: 'cache', options, shown: [] };
  });
}

function tmpfs(draft: Draft): Mount {
  const { choose } = draft;
  const path = choose.chance(0.1) ? '/srv/data' : mountPoint(draft);
  const size = choose.maybe(0.5, () => `size=${choose.word('65536 1m 2MB 128k 1.5MiB')}`);
  const options = [targetOption(draft, path), ...size, ...accessOption(draft, 0.15)];
  return {
    type: 'tmpfs',
    options,
    shown: [path],
    ...(size.length > 0 && { command: `stat -fc %b ${path}` }),
  };
}

function secret(draft: Draft): Mount {
  const { choose } = draft;
  const id = `key${draft.nextNumber()}`;
  const isGiven = choose.chance(0.85);
  if (isGiven) draft.secrets[id] = choose.oneOf(['sesame\n', 'sesame', 'two\nlines $A', '']);
  const target = choose.maybe(0.5, () => choose.oneOf([`/etc/${id}`, `${mountPoint(draft)}/${id}`, id]));
  const hasId = target.length === 0 || choose.chance(0.7);
  const options = [
    ...(hasId ? [`${choose.word('id id id source src')}=${id}`] : []),
    ...target.map((path) => targetOption(draft, path)),
    ...choose.maybe(ifNewer(draft, 0.6), () => `env=${choose.word('TOKEN A')}`),
    ...requiredOption(draft, isGiven),
    ...ownerOptions(draft),
  ];
  return { type: 'secret', options, shown: [target[0] ?? `/run/secrets/${id}`] };
}

function ssh(draft: Draft): Mount {
  const { choose } = draft;
  const id = choose.word('default default deploy');
  const isGiven = choose.chance(0.8);
  if (isGiven) draft.ssh.add(id);
  const options = [
    ...(id === 'default' && choose.chance(0.7) ? [] : [`id=${id}`]),
    ...choose.maybe(0.3, () => targetOption(draft, mountPoint(draft))),
    ...requiredOption(draft, isGiven),
    ...ownerOptions(draft),
  ];
  return { type: 'ssh', options, shown: ['$SSH_AUTH_SOCK'] };
}
