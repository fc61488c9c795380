import { callApi, type Transport } from '#proto/api/client.ts';
import type { ServiceJson } from '#proto/api/docker.ts';
import type { LifecycleVerb, LifecycleView } from '#proto/api/services.ts';
import { refused, ShoalError } from '#proto/base/errors.ts';
import { stackOf } from '#proto/types/stacks.ts';
import { planHeading } from '../cluster-name.ts';
import { confirm } from '../confirm.ts';
import { withRetries } from '../progress/retry.ts';
import { followProgress } from '../progress/service.ts';
import { harmless } from '../terminal.ts';
import { isJob } from './jobs.ts';
import { dependenciesOf, followersOf, hostsOf, stagesOf } from './order.ts';
import { awaitStandbyCopies, awaitStop } from './stopping.ts';

export interface LifecycleOpts {
  readonly dryRun?: boolean;
  readonly force?: boolean;
  readonly yes?: boolean;
  /** False with `--no-deps`. */
  readonly deps?: boolean;
}

type Target = { readonly names: readonly string[] } | { readonly stack: string };
type Step = LifecycleView & { readonly service: ServiceJson };

interface Run extends LifecycleOpts {
  readonly client: Transport;
  readonly verb: LifecycleVerb;
  /** What the user has confirmed. */
  readonly plan?: readonly Step[];
}

/** Longer than an election takes. */
const OUTAGE_MS_MAX = 60_000;
const QUESTIONS = { stop: 'Stop', start: 'Start', restart: 'Restart' };

/** Stops, starts or restarts services in order. The leader checks all of them before the first one changes. */
export async function changeServices(
  client: Transport,
  verb: LifecycleVerb,
  target: Target,
  opts: LifecycleOpts,
): Promise<void> {
  const run = { ...opts, client, verb };
  const all = await callApi(client, 'GET /services');
  all.sort((a, b) => a.Spec.Name.localeCompare(b.Spec.Name));
  const named = await servicesOf(client, target, all);
  const hasDeps = verb !== 'stop' && opts.deps !== false;
  const needed = hasDeps
    ? named.flatMap((each) => dependenciesOf(each, all)).filter(({ Stopped }) => Stopped)
    : [];
  const followers =
    hasDeps && verb === 'restart'
      ? followersOf(
          named.filter((each) => !isJob(each)),
          all,
        )
      : [];
  const stages = stagesOf(verb, [...new Set([...named, ...needed, ...followers])], all);
  const plan = await send({ ...run, dryRun: true }, stages.flat());
  const subject = 'stack' in target ? target.stack : namesOf(named);
  console.log([await planHeading(client, subject), ...plan.flatMap(linesOf)].join('\n'));
  if (verb === 'stop') warnOfDependents(plan, all);
  if (verb !== 'stop' && plan.every(({ Action }) => Action === 'none'))
    throw refused(`there is nothing to ${verb}. "shoal run SERVICE" runs the command of a service once`);
  if (opts.dryRun) return;
  if (!(await confirm(client, 'reversible', `${QUESTIONS[verb]} ${subject}?`, opts)))
    throw refused('nothing was changed');
  await (verb === 'stop' ? stop : start)({ ...run, plan }, stages);
}

async function servicesOf(
  client: Transport,
  target: Target,
  all: readonly ServiceJson[],
): Promise<ServiceJson[]> {
  if ('names' in target) {
    const found = await Promise.all(target.names.map((id) => callApi(client, 'GET /services/{id}', { id })));
    return all.filter(({ ID }) => found.some((each) => each.ID === ID));
  }
  const services = all.filter(({ Spec }) => stackOf(Spec.Labels) === target.stack);
  if (services.length > 0) return services;
  throw new ShoalError('NOT_FOUND', `stack ${target.stack} has no services: "shoal deploy" creates them`);
}

function namesOf(services: readonly ServiceJson[]): string {
  return services.map(({ Spec }) => Spec.Name).join(', ');
}

function linesOf({ service, Action, Notes }: Step): string[] {
  const action = Action === 'none' ? 'skip' : Action;
  return [`  ${action.padEnd(8)} ${service.Spec.Name}`, ...Notes.map((note) => `    ${harmless(note)}`)];
}

function warnOfDependents(plan: readonly Step[], all: readonly ServiceJson[]): void {
  const stopping = new Set(plan.filter(({ Action }) => Action === 'stop').map(({ service }) => service));
  const dependents = all
    .filter((each) => !each.Stopped && !isJob(each) && !plan.some(({ service }) => service === each))
    // The plan says that these stop too.
    .filter((each) => !hostsOf(each, all).some((host) => stopping.has(host)))
    .filter((each) => dependenciesOf(each, all).some((other) => stopping.has(other)));
  if (dependents.length > 0)
    console.error(`Warning: these services lose a dependency, and are not stopped: ${namesOf(dependents)}`);
}

async function send(
  { client, verb, dryRun = false, force = false, plan }: Run,
  services: readonly ServiceJson[],
): Promise<Step[]> {
  const steps: Step[] = [];
  for (const service of services) {
    const { PlannedOn } = plan?.find((step) => step.service === service) ?? {};
    const args = { id: service.ID, query: { 'dry-run': dryRun, force, 'planned-on': PlannedOn } };
    const request = (): Promise<LifecycleView> => callApi(client, `POST /shoal/services/{id}/${verb}`, args);
    const view = await withRetries(request, { patienceMs: OUTAGE_MS_MAX });
    steps.push({ ...view, service });
  }
  return steps;
}

async function start(run: Run, stages: readonly ServiceJson[][]): Promise<void> {
  for (const stage of stages)
    for (const { service, Action } of await send(run, stage)) {
      if (Action === 'none') continue;
      const { ID, Spec, Version } = service;
      if (isJob(service)) console.log(`Schedule resumed: ${Spec.Name}`);
      else await followProgress(run.client, ID, { earlierVersion: Version.Index, isNamed: true });
    }
}

async function stop(run: Run, stages: readonly ServiceJson[][]): Promise<void> {
  const unconfirmed: ServiceJson[] = [];
  for (const stage of stages)
    for (const { service, Action } of await send(run, stage)) {
      const isAwaited = !(run.force && isJob(service));
      if (isAwaited && !(await awaitStop(run.client, service))) unconfirmed.push(service);
      else if (Action === 'stop')
        console.log(`${isJob(service) ? 'Schedule suspended' : 'Service stopped'}: ${service.Spec.Name}`);
    }
  for (const warning of await awaitStandbyCopies(run.client, stages.flat(), run))
    console.error(`Warning: ${harmless(warning)}`);
  if (unconfirmed.length > 0)
    throw new ShoalError(
      'UNAVAILABLE',
      `tasks of ${namesOf(unconfirmed)} may still run on a node that is down. They stop when it returns: see "shoal node ls"`,
    );
}
