import { type Draft, ifBuildkit, type Stage } from './draft.ts';
import { maybeVariable, VARIABLES, word } from './words.ts';

/* Instructions that change the image's configuration or the variables of a stage. */

/** Names whose values do not depend on the machine's processor. */
const PREDEFINED_ARGS = 'TARGETOS BUILDOS TARGETVARIANT HTTP_PROXY no_proxy';
const USERS = 'web web:other 101 101:200 1234 1234:5678 root 0:other web:0';
const WORKDIRS =
  '/app /app /app/ sub sub/dir .. ../up / /srv/data /srv/shared/new /lib /var/run/w //a/./b/ .';
const PORTS = '80 443/tcp 53/udp 53/UDP 9/sctp 7000-7002 7000-7001/udp 8080:80 127.0.0.1:81:82 0080';
const COMMANDS = [
  ...['echo $A  "b"', '["echo", "$A", "a b"]', '[]', '[""]', "['not', 'json']", '["a\\tb\\u00fc"]'],
  ...['[ "spaced" , "out" ]', '["open"', 'a # b'],
];

/** Returns an ARG instruction. */
export function arg(draft: Draft): string {
  const { choose } = draft;
  const declaration = (): string =>
    choose.weighted(
      [4, () => choose.word(VARIABLES)],
      [6, () => `${choose.word(VARIABLES)}=${word(draft)}`],
      [0.5, () => `${choose.word(VARIABLES)}=`],
      [ifBuildkit(draft, 1), () => choose.word(draft.isNewer ? 'TARGETSTAGE TARGETOS' : PREDEFINED_ARGS)],
    );
  return `ARG ${choose.several(1, draft.isClassic ? 1 : 2, declaration).join(' ')}`;
}

/** Returns an ARG, ENV or LABEL instruction. */
export function variables(draft: Draft): string {
  const { choose } = draft;
  return choose.weighted(
    [4, () => arg(draft)],
    [4, () => `ENV ${pairs(draft, `${VARIABLES} ${VARIABLES} HOME a.b "C" HTTP_PROXY`)}`],
    [0.3, () => 'ENV PATH=/opt/bin:$PATH'],
    [3, () => `LABEL ${pairs(draft, `a b org.example.c base "d" k$A 'e'`)}`],
  );
}

function pairs(draft: Draft, names: string): string {
  const { choose } = draft;
  if (choose.chance(0.15))
    return `${choose.word(names)} ${choose.several(1, 2, () => word(draft)).join('  ')}`;
  return choose.several(1, 3, () => `${choose.word(names)}=${word(draft)}`).join(' ');
}

/** Returns a USER or WORKDIR instruction. */
export function userOrWorkdir(draft: Draft, stage: Stage): string {
  const { choose } = draft;
  if (choose.chance(0.65)) {
    const path = choose.chance(0.1) ? choose.oneOf(['/a b', '"/q r"', '/w/$A']) : choose.word(WORKDIRS);
    return `WORKDIR ${maybeVariable(draft, stage, path)}`;
  }
  const user = choose.word(stage.hasShell ? USERS : '101 1234:5678');
  stage.isRoot = user === 'root';
  return `USER ${maybeVariable(draft, stage, user)}`;
}

/** Returns an instruction that sets a default for containers. */
export function setting(draft: Draft, stage: Stage): string {
  const { choose } = draft;
  const value = (words: string): string => maybeVariable(draft, stage, choose.word(words));
  const volumes = (): string[] => choose.several(1, 2, () => value('/data /data/ /srv/data rel /v/$A'));
  return choose.weighted(
    [2, () => `CMD ${choose.oneOf(COMMANDS)}`],
    [2, () => `ENTRYPOINT ${choose.oneOf(COMMANDS)}`],
    [2, () => `EXPOSE ${choose.several(1, 3, () => value(PORTS)).join(' ')}`],
    [2, () => `VOLUME ${choose.chance(0.5) ? volumes().join(' ') : JSON.stringify(volumes())}`],
    [1, () => `STOPSIGNAL ${value('SIGTERM KILL 9 sigusr1 SIGRTMIN+3')}`],
    [2, () => healthcheck(draft)],
    [1, () => `SHELL ${choose.oneOf(['["/bin/sh", "-ec"]', '["env", "B=of-shell", "sh", "-c"]'])}`],
    [0.7, () => `MAINTAINER ${choose.oneOf(['team <team@example.org>', '"$A"  b'])}`],
  );
}

function healthcheck({ choose }: Draft): string {
  if (choose.chance(0.2)) return `HEALTHCHECK ${choose.word('NONE none')}`;
  const durations = ['interval', 'timeout', 'start-period', 'start-interval'].flatMap((name) =>
    choose.maybe(0.35, () => `--${name}=${choose.word('5s 1m30s 1.5h 250ms 0s 0')}`),
  );
  const retries = choose.maybe(0.35, () => `--retries=${choose.word('1 5 0')}`);
  const command = choose.oneOf(['true || exit 1', '["echo", "$A"]', "['a']"]);
  return ['HEALTHCHECK', ...durations, ...retries, choose.word('CMD CMD cmd'), command].join(' ');
}
