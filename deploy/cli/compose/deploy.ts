import type { StackJson } from '#proto/api/stacks.ts';
import { SERVICE_SETTINGS } from '#proto/types/settings/table.ts';
import type { LabelMap } from '#proto/types/specs.ts';
import { sharesNamespace } from './container.ts';
import { isAwaitedToComplete } from './dependencies.ts';
import { given, type Compose as Json } from './json.ts';
import type { ComposeService } from './model.ts';
import { type Project, type ServiceContext, serviceNameOf, servicesOf } from './project.ts';
import { readFraction, readInteger, readNanoseconds } from './values.ts';

/*
 * Translates the section `deploy`, and the keys of a service that mean the same.
 */

const MODES = ['replicated', 'global', 'replicated-job', 'global-job'];

type Subject = Pick<ServiceContext, 'project' | 'name' | 'service'>;

/**
 * Whether a service becomes a job: if the file says so, or another service waits for its end. The mode of a service cannot
 * change, so a step that has gained or lost such a dependent keeps the one that it has.
 */
export function becomesJob({ project, name, service }: Subject): boolean {
  if (service.deploy?.mode?.endsWith('-job')) return true;
  const running = project.running.services.get(serviceNameOf(project, name));
  const keepsMode = running !== undefined && service.deploy?.mode === undefined && mayEnd(service);
  return keepsMode ? running.isJob : isAwaitedToComplete(project.model, name);
}

/** Whether the file asks for no restart after an exit with 0. */
function mayEnd({ restart = 'no', deploy }: ComposeService): boolean {
  return /^(no|false|on-failure)/.test(
    deploy?.restart_policy ? (deploy.restart_policy.condition ?? '') : restart,
  );
}

function modeNameOf(context: Subject): string {
  const mode = context.service.deploy?.mode ?? 'replicated';
  return becomesJob(context) && !mode.endsWith('-job') ? `${mode}-job` : mode;
}

export function modeOf(context: ServiceContext): Json {
  const { deploy, scale } = context.service;
  const mode = modeNameOf(context);
  const replicas =
    readInteger(context, 'deploy.replicas', deploy?.replicas) ?? readInteger(context, 'scale', scale);
  if (!MODES.includes(mode))
    context.refuse('deploy.mode', `expected one of ${MODES.join(', ')}, found ${deploy?.mode}`);
  if (mode.startsWith('global') && replicas !== undefined)
    context.refuse(
      'deploy.replicas',
      'a global service has one task on each node: remove the number of replicas',
    );
  if (
    mode.endsWith('-job') &&
    mode !== deploy?.mode &&
    !isAwaitedToComplete(context.project.model, context.name)
  )
    context.warn(
      'deploy.mode',
      `it stays a job, so the deployment waits for its end. If it should keep running, first run "docker service rm ${serviceNameOf(context.project, context.name)}"`,
    );
  if (mode === 'global') return { Global: {} };
  if (mode === 'global-job') return { GlobalJob: {} };
  if (mode === 'replicated-job')
    return { ReplicatedJob: { MaxConcurrent: replicas, TotalCompletions: replicas } };
  return { Replicated: { Replicas: replicas } };
}

/** Returns `UpdateConfig` and `RollbackConfig`. If tasks can overlap, the new one starts first, so that no request fails. */
export function updateConfigsOf(context: ServiceContext, canOverlap: boolean): Json {
  const { update_config: update, rollback_config: rollback } = context.service.deploy ?? {};
  if (modeNameOf(context).endsWith('-job')) {
    if (update) context.warn('deploy.update_config', 'has no effect: the service is a job', 'detail');
    return { RollbackConfig: rollback && updateConfigOf(context, 'rollback_config', undefined) };
  }
  const order = canOverlap ? 'start-first' : undefined;
  const rollsBack = update?.failure_action === 'rollback';
  return {
    UpdateConfig: (update ?? order) && updateConfigOf(context, 'update_config', order),
    RollbackConfig:
      rollback || (rollsBack && order)
        ? updateConfigOf(context, 'rollback_config', update?.order ?? order)
        : undefined,
  };
}

function updateConfigOf(
  context: ServiceContext,
  section: 'update_config' | 'rollback_config',
  order: string | undefined,
): Json {
  const config = context.service.deploy?.[section] ?? {};
  const key = `deploy.${section}`;
  return {
    Parallelism: readInteger(context, `${key}.parallelism`, config.parallelism) ?? 1,
    Delay: readNanoseconds(context, `${key}.delay`, config.delay),
    FailureAction: config.failure_action,
    Monitor: readNanoseconds(context, `${key}.monitor`, config.monitor),
    MaxFailureRatio: readFraction(context, `${key}.max_failure_ratio`, config.max_failure_ratio),
    Order: config.order ?? order,
  };
}

/** Compose accepts the words of `restart` as conditions, too. */
const CONDITIONS = new Map([
  ['no', 'none'],
  ['false', 'none'],
  ['none', 'none'],
  ['always', 'any'],
  ['unless-stopped', 'any'],
  ['any', 'any'],
  ['on-failure', 'on-failure'],
]);

export function restartPolicyOf(context: ServiceContext): Json | undefined {
  const { restart, deploy } = context.service;
  const policy = deploy?.restart_policy;
  if (policy === undefined) {
    if (restart === undefined) return undefined;
    const attempts = /^on-failure:(\d+)$/.exec(restart)?.[1];
    if (attempts !== undefined) return { Condition: 'on-failure', MaxAttempts: Number(attempts) };
    return { Condition: conditionOf(context, 'restart', restart) };
  }
  const key = 'deploy.restart_policy';
  return {
    Condition: conditionOf(context, `${key}.condition`, policy.condition ?? 'any'),
    Delay: readNanoseconds(context, `${key}.delay`, policy.delay),
    MaxAttempts: readInteger(context, `${key}.max_attempts`, policy.max_attempts),
    Window: readNanoseconds(context, `${key}.window`, policy.window),
  };
}

/** Returns what the specs cannot tell the manager: which settings the files leave open, and which orders are their author's. */
export function startsOf(project: Project): Pick<StackJson, 'MayEnd' | 'StartsFirst' | 'Background'> {
  const namesOf = (isChosen: (service: ComposeService) => boolean): string[] =>
    servicesOf(project.model)
      .filter(([name, service]) => isChosen(service) && !becomesJob({ project, name, service }))
      .map(([name]) => serviceNameOf(project, name));
  return {
    MayEnd: namesOf(({ restart, deploy }) => restart === undefined && deploy?.restart_policy === undefined),
    Background: namesOf(leavesOrderOpen),
    StartsFirst: namesOf(({ deploy }) => deploy?.update_config?.order === 'start-first'),
  };
}

/** A start-first task that shares another's namespaces stays as long as that one, so neither its role nor the room decides. */
export function leavesOrderOpen({ deploy, network_mode, pid, ipc }: ComposeService): boolean {
  const joins = [network_mode, pid, ipc].some((mode = '') => sharesNamespace(mode));
  return !(joins || deploy?.update_config?.order || deploy?.rollback_config?.order);
}

/** A file with Swarm's restart policy expects Swarm's rule for unhealthy tasks. A new label would stop the run of a job. */
export function healthLabelOf(context: ServiceContext): LabelMap {
  const hasPolicy = context.service.deploy?.restart_policy !== undefined && !becomesJob(context);
  return hasPolicy ? { [SERVICE_SETTINGS.unhealthyMsMax.label]: '0s' } : {};
}

function conditionOf({ refuse }: ServiceContext, key: string, word: string): string | undefined {
  const expected =
    key === 'restart' ? 'no, always, unless-stopped, on-failure or on-failure:N' : 'none, on-failure or any';
  if (!CONDITIONS.has(word)) refuse(key, `expected ${expected}, found ${JSON.stringify(word)}`);
  return CONDITIONS.get(word);
}

export function placementOf(context: ServiceContext): Json {
  const { deploy, platform } = context.service;
  const { constraints, preferences, max_replicas_per_node } = deploy?.placement ?? {};
  return {
    Constraints: constraints,
    Preferences: preferences?.map(({ spread }) => ({ Spread: { SpreadDescriptor: spread } })),
    MaxReplicas: readInteger(context, 'deploy.placement.max_replicas_per_node', max_replicas_per_node),
    Platforms: platform && [platformOf(platform)],
  };
}

/** Reads `linux/arm64/v8`, `linux` or `arm64`. */
function platformOf(platform: string): Json | undefined {
  const [first, second] = platform.toLowerCase().split('/');
  const hasOs = second !== undefined || first === 'linux' || first === 'windows';
  return given(hasOs ? { OS: first, Architecture: second } : { OS: 'linux', Architecture: first });
}
