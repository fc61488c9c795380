import { type Draft, ifBuildkit, ifNewer, type Stage } from './draft.ts';
import { mountFlag, mounts } from './mounts.ts';
import { heredoc, textLines } from './words.ts';

/* RUN. Each instruction writes what it sees into a file below /tmp, mostly with the program `see` of the base images. */

/** Commands of root that change the files of the base image. */
const CHANGES = [
  'rm -rf /srv/data',
  'rm -rf /srv/data && mkdir -p /srv/data && echo new >/srv/data/new',
  'rm -rf /app && ln -s srv/data /app',
  'rm -rf /app && ln -s /missing/folder /app',
  'mkdir -p /app && chown 7:8 /app && chmod 2750 /app',
  'chown -R 7 /srv',
  'mv /srv /moved',
  'echo late:x:300:301::/late:/bin/sh >>/etc/passwd',
];

/** Returns a RUN instruction. */
export function run(draft: Draft, stage: Stage, mountProbability: number): string {
  const { choose } = draft;
  const name = String(draft.nextNumber());
  const used = choose.chance(ifBuildkit(draft, mountProbability)) ? mounts(draft, stage) : [];
  const flags = [...used.map((mount) => mountFlag(draft, stage, mount)), ...otherFlags(draft)];
  const see = ['see', name, ...used.flatMap(({ shown }) => shown)];
  const more = [...used.flatMap(({ command }) => command ?? []), ...probes(draft, flags)];
  const commands = [see.join(' '), ...more.map((command) => `${command} >>/tmp/seen-${name}`)];
  stage.paths.files.push(`tmp/seen-${name}`);
  const form = choose.weighted(
    [6, () => [...commands, ...changes(draft, stage)].join(choose.oneOf([' && ', '; ']))],
    [more.length === 0 ? 1.5 : 0, () => JSON.stringify(see)],
    [0.5, () => JSON.stringify(['/bin/sh', '-c', commands.join('; ')])],
    [ifBuildkit(draft, 1.5), () => script(draft, commands)],
    [ifBuildkit(draft, 1), () => withInput(draft, commands, name)],
  );
  return ['RUN', ...flags, form].join(' ');
}

function otherFlags(draft: Draft): string[] {
  const { choose } = draft;
  const network = choose.maybe(
    ifBuildkit(draft, 0.08),
    () => `--network=${choose.word('none default host')}`,
  );
  if (network.includes('--network=host')) draft.flags.add('--allow=network.host');
  return [...network, ...choose.maybe(ifNewer(draft, 0.04), () => '--security=sandbox')];
}

/** Returns commands that print the effect of flags, and adds options of the client whose effect they print. */
function probes(draft: Draft, flags: readonly string[]): string[] {
  const { choose } = draft;
  if (flags.includes('--network=none')) return ['ls /sys/class/net'];
  const withFlag = (flag: string, command: string): string => {
    draft.flags.add(flag);
    return command;
  };
  return choose.maybe(0.15, () =>
    choose.weighted(
      [3, () => `echo "$A" '$B' \${C:-none} a\\ b`],
      [1, () => 'umask'],
      [1, () => 'grep CapEff /proc/self/status'],
      [ifBuildkit(draft, 1), () => 'hostname'],
      [ifBuildkit(draft, 1), () => withFlag('--build-arg=BUILDKIT_SANDBOX_HOSTNAME=named', 'hostname')],
      [ifBuildkit(draft, 1), () => withFlag('--add-host=db:192.0.2.1', 'grep -o "^192.0.2.1" /etc/hosts')],
      [1, () => withFlag('--shm-size=8m', 'stat -fc %b /dev/shm')],
      [1, () => withFlag('--ulimit=nofile=512:1024', 'ulimit -n')],
    ),
  );
}

function changes(draft: Draft, stage: Stage): string[] {
  const { choose } = draft;
  if (!stage.isRoot || choose.chance(0.65)) return [];
  if (choose.chance(0.5)) return [choose.oneOf(CHANGES)];
  const folder = `made${draft.nextNumber()}`;
  stage.paths.folders.push(folder, `${folder}/link`);
  stage.paths.files.push(`${folder}/real/f.so`, `${folder}/link/f.so`);
  const last = choose.oneOf([
    'ln real/f.so hard',
    'mkfifo fifo',
    'chown -h 7:8 link real',
    'chmod 4711 real/f.so',
  ]);
  const link = `ln -s ${choose.oneOf(['real', `/${folder}/real`])} link`;
  return [`mkdir -p /${folder}/real && cd /${folder} && echo f >real/f.so && ${link} && ${last}`];
}

/** Returns a heredoc that is the whole command. */
function script(draft: Draft, commands: readonly string[]): string {
  const { choose } = draft;
  const interpreter = choose.maybe(0.4, () => choose.oneOf(['#!/bin/sh', '#!/bin/sh -e', '#!/bin/env sh']));
  const { word, body } = heredoc(draft, 'EOF', [
    ...interpreter,
    ...choose.maybe(0.2, () => '# note'),
    ...commands,
  ]);
  return word + body;
}

/** Returns commands that read heredocs. */
function withInput(draft: Draft, commands: readonly string[], name: string): string {
  const lines = (): string[] => textLines(draft).filter((line) => !line.includes('?'));
  const documents = draft.choose.oneOf([['EOF'], ['ONE', 'TWO']]).map((end) => heredoc(draft, end, lines()));
  const reads = documents.map(({ word }) => `cat ${word} >>/tmp/seen-${name}`);
  return [...commands, ...reads].join(' && ') + documents.map(({ body }) => body).join('');
}
