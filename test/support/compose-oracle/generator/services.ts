// biome-ignore-all lint/suspicious/noTemplateCurlyInString: Compose files have placeholders of their own
import type { Choices } from '../../builds/generator/choices.ts';
import { chooseDatabase, type Source, withMount } from './mounts.ts';
import type { Condition, Mount, Service } from './project.ts';

const NAMES = ['db', 'api', 'web', 'worker', 'cron', 'mail', 'search'];
const FIRST_PORT = 8000;

/** Each way to give a variable has a name of its own. V_PASSED comes from the shell. */
const VARIABLES: Readonly<Record<string, string | null>> = {
  V_DOTENV: '${FROM_DOTENV}',
  V_DEFAULT: '${NOT_SET:-fallback}',
  V_UNSET: '${NOT_SET}',
  V_PASSED: null,
  V_ABSENT: null,
  V_EMPTY: '',
  V_QUOTED: `a "b" 'c' $$HOME #d=e`,
  V_FILE: 'overrides the file',
};

/** What the services of one project have in common. */
export interface Draft {
  readonly choices: Choices;
  readonly sources: readonly Source[];
  readonly hasTwoNetworks: boolean;
  readonly hasHooks: boolean;
}

/** Returns a service that may depend on the `earlier` ones. No two services of a project have the same `number`. */
export function chooseService(draft: Draft, earlier: readonly Service[], number: number): Service {
  const { choices } = draft;
  const base = baseService(draft, earlier, number);
  const hasServer = earlier.some(({ isOneShot }) => !isOneShot);
  const owners = earlier.filter(canShareNetwork);
  return choices.weighted(
    [7, () => maybeWithDatabase(draft, asServer(draft, base))],
    [hasServer || number === 0 ? 2.5 : 0, () => asOneShot(choices, base)],
    [owners.length > 0 ? 1.5 : 0, () => asSidecar(choices, base, choices.oneOf(owners))],
  );
}

function baseService(draft: Draft, earlier: readonly Service[], number: number): Service {
  const { choices, sources, hasTwoNetworks } = draft;
  let mounts: Mount[] = [];
  for (let left = choices.between(0, 3); left > 0; left--) mounts = withMount(choices, sources, mounts);
  const needed = earlier.filter(() => choices.chance(0.4));
  const variables = Object.entries(VARIABLES).filter(() => choices.chance(0.15));
  return {
    name: NAMES[number] as string,
    port: FIRST_PORT + number,
    isOneShot: false,
    image: choices.chance(0.2) ? 'volume' : 'plain',
    tag: 1,
    replicas: 1,
    restart: choices.oneOf([undefined, undefined, 'always', 'unless-stopped', 'on-failure']),
    failsFirst: false,
    checkedAt: undefined,
    database: undefined,
    slowStart: undefined,
    needs: Object.fromEntries(needed.map((other) => [other.name, conditionFor(other)])),
    mounts,
    variables: { V_VERSION: '1', ...Object.fromEntries(variables) },
    hasEnvFile: choices.chance(0.2),
    hasHooks: false,
    user: choices.chance(0.1) ? '1000:1000' : undefined,
    networks: hasTwoNetworks ? choices.word('default back default,back').split(',') : ['default'],
    alias: undefined,
    containerName: undefined,
    networkOf: undefined,
    publishedOn: undefined,
  };
}

/** Compose gives up on a dependency that it finds ended with 1, so nothing waits for the end of one that fails first. */
function conditionFor({ isOneShot, failsFirst, checkedAt, slowStart }: Service): Condition {
  if (slowStart !== undefined) return slowStart === 'unchecked' ? 'service_started' : 'service_healthy';
  if (isOneShot && !failsFirst) return 'service_completed_successfully';
  return checkedAt === undefined ? 'service_started' : 'service_healthy';
}

function asServer({ choices, hasHooks }: Draft, base: Service): Service {
  const server = {
    ...base,
    alias: choices.chance(0.2) ? `${base.name}-alias` : undefined,
    ...choices.weighted<Partial<Service>>(
      [5, () => ({})],
      [3, () => ({ checkedAt: choices.chance(0.3) ? base.name : '127.0.0.1' })],
      [1, () => ({ failsFirst: base.restart !== undefined })],
    ),
  };
  const hooks = { hasHooks: hasHooks && !server.failsFirst && choices.chance(0.7) };
  // On one machine, replicas can have neither a fixed port nor a fixed name.
  if (!server.failsFirst && choices.chance(0.25))
    return { ...server, ...hooks, replicas: choices.between(2, 3) };
  return {
    ...server,
    ...hooks,
    containerName: choices.chance(0.15) ? `${base.name}-box` : undefined,
    publishedOn: choices.oneOf([undefined, undefined, undefined, 'all', 'loopback'] as const),
  };
}

/** Only root can write to a new volume. A failing `docker compose up` may leave hooks out, so they meet no impatient check. */
function maybeWithDatabase({ choices, hasHooks }: Draft, server: Service): Service {
  if (server.user !== undefined || !choices.chance(0.4)) return server;
  const database = chooseDatabase(choices, server.name);
  if (server.replicas > 1 || server.failsFirst || choices.chance(0.3)) return { ...server, database };
  const check = hasHooks || choices.chance(0.3) ? 'patient' : 'impatient';
  return { ...server, database, checkedAt: undefined, slowStart: choices.chance(0.4) ? 'unchecked' : check };
}

function asOneShot(choices: Choices, base: Service): Service {
  const restart = choices.oneOf([undefined, undefined, 'no', 'on-failure']);
  const failsFirst = restart === 'on-failure' && choices.chance(0.4);
  const slowStart = restart === undefined && choices.chance(0.3) ? 'unchecked' : undefined;
  return { ...base, isOneShot: true, restart, failsFirst, slowStart };
}

function asSidecar(choices: Choices, base: Service, owner: Service): Service {
  const publishedOn = choices.chance(0.3) ? 'all' : undefined;
  return { ...base, networkOf: owner.name, networks: [], publishedOn };
}

/** A restart by dockerd gives a container a new namespace, and leaves those that have joined it in the old one. */
function canShareNetwork({ isOneShot, replicas, failsFirst, networkOf }: Service): boolean {
  return !isOneShot && replicas === 1 && !failsFirst && networkOf === undefined;
}
