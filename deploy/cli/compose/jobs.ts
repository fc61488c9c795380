import { createHash } from 'node:crypto';
import { isJsonObject } from '#proto/base/json.ts';
import { Findings, type Report } from '#proto/text/deployment-problems.ts';
import { NEVER } from '#proto/types/job-schedule.ts';
import { hookNameOf, serviceOfHook } from '#proto/types/pre-start.ts';
import { SERVICE_SETTINGS } from '#proto/types/settings/table.ts';
import { given } from './json.ts';
import {
  type ComposeJob,
  type ComposeModel,
  type ComposePreStart,
  type ComposeService,
  entryOf,
} from './model.ts';
import { imageNameOf, servicesOf } from './project.ts';
import { containerLabelsOf, ruleLabelsOf } from './route-labels.ts';
import { envFileItemsOf } from './variables/unset.ts';

/* Turns the top-level `jobs` and the `pre_start` hooks into services with the mode `replicated-job`, before the translation. */

type Entry = [name: string, service: ComposeService];

const AS_JOB = { mode: 'replicated-job' };
const COMPLETED = { condition: 'service_completed_successfully' };
/** The settings that a hook needs to reach what its service reaches. */
const INHERITED_LABELS = /^shoal\.(reach\.|host-folder\.follow$|volume\.shared$|update\.deadline$)/;

export function withJobsAsServices(
  { jobs = {}, ...model }: ComposeModel,
  findings = new Findings(),
): ComposeModel {
  const entries = [
    ...servicesOf(model),
    ...Object.entries(jobs).map(([name, job]): Entry => [name, jobOf(job, findings.reportFor(name))]),
  ];
  for (const [name, { depends_on = {} }] of entries) {
    const { refuse } = findings.reportFor(name);
    if (entryOf(jobs, name) && entryOf(model.services, name))
      refuse('', 'a job has the same name: rename one');
    if (entryOf(model.services, serviceOfHook(name) ?? '')?.pre_start)
      refuse('', 'the name is kept for a `pre_start` hook: rename the service');
    for (const job of Object.keys(depends_on).filter((each) => entryOf(jobs, each)))
      refuse(
        `depends_on.${job}`,
        'a deployment runs nothing under `jobs`: move it to `services` or `pre_start`',
      );
  }
  const all = entries.flatMap(([name, service]) => withHooks(model, name, service, findings.reportFor(name)));
  return { ...model, services: Object.fromEntries(all) };
}

function jobOf({ triggers = {}, ...job }: ComposeJob, { refuse, warn }: Report): ComposeService {
  const { manual, schedule: [first = {}, second] = [], ...otherTriggers } = triggers;
  const { cron = NEVER, timezone, concurrency = 'forbid', missed_fires = 'one', ...otherOptions } = first;
  for (const key of Object.keys({ ...otherTriggers, ...otherOptions }).filter(
    (each) => !each.startsWith('x-'),
  ))
    refuse('triggers', `this release of Shoal does not know ${key}: remove it`);
  if (second) refuse('triggers.schedule', 'a job can have one schedule: write a job for each');
  if (concurrency !== 'forbid')
    refuse(
      'triggers.schedule.concurrency',
      `expected forbid, found ${concurrency}: Shoal skips a run while the last one lasts`,
    );
  if (missed_fires !== 'one')
    refuse(
      'triggers.schedule.missed_fires',
      `expected one, found ${missed_fires}: Shoal makes up for missed runs with one run`,
    );
  if (manual === false) warn('triggers.manual', 'has no effect: a deployer can run every job by hand');
  const { lifecycle, schedule, timeZone } = SERVICE_SETTINGS;
  const labels = {
    [lifecycle.label]: 'compose',
    [schedule.label]: cron,
    ...(timezone && { [timeZone.label]: timezone }),
  };
  return { ...job, restart: 'no', deploy: { ...AS_JOB, labels } };
}

/** Returns a job for each hook, which waits for the one before it, and the service, which waits for the last. */
function withHooks(model: ComposeModel, name: string, written: ComposeService, report: Report): Entry[] {
  const { pre_start: hooks = [], ...service } = written;
  if (hooks.length === 0) return [[name, service]];
  const problem = whyNotOnce(model, service, hooks);
  if (problem !== undefined) report.refuse('pre_start', problem);
  const needed = Object.entries(service.depends_on ?? {}).map(([key, { restart: _, ...rest }]) => [
    key,
    rest,
  ]);
  const after = (count: number): object => (count === 0 ? {} : { [hookNameOf(name, count)]: COMPLETED });
  const jobs = hooks.map(
    (hook, at): Entry => [
      hookNameOf(name, at + 1),
      {
        ...hookOf({ ...service, image: imageNameOf(model, name, service) }, hook),
        depends_on: { ...Object.fromEntries(needed), ...after(at) },
      },
    ],
  );
  const labels = { ...service.deploy?.labels, [SERVICE_SETTINGS.preStart.label]: digestOf(service, hooks) };
  const depends_on = { ...service.depends_on, ...after(hooks.length) };
  return [...jobs, [name, { ...service, depends_on, deploy: { ...service.deploy, labels } }]];
}

function whyNotOnce(
  model: ComposeModel,
  { deploy, volumes = [] }: ComposeService,
  hooks: readonly ComposePreStart[],
): string | undefined {
  const written = volumes.filter(({ type, read_only }) => type !== 'tmpfs' && !read_only);
  const hasTemplate = written.some(({ source = '' }) => entryOf(model.volumes, source)?.name?.includes('{{'));
  if (hooks.some(({ per_replica }) => per_replica))
    return 'hooks run once for the service: remove `per_replica`';
  if (deploy?.labels?.[SERVICE_SETTINGS.schedule.label] !== undefined)
    return 'hooks run in deployments, not before each run of a cron job: put them into its command';
  if (hasTemplate || (written.length > 0 && deploy?.mode?.startsWith('global')))
    return 'hooks run once, but each task of this service has volumes of its own: put them into its entrypoint';
  return undefined;
}

/** Compose 5.6 and later print a hook with all that it inherits, except volumes. Earlier ones inherit only these defaults. */
function hookOf(service: ComposeService, { per_replica: _, ...hook }: ComposePreStart): ComposeService {
  const { image, pull_policy, platform, user, working_dir, secrets, configs, volumes_from, deploy } = service;
  const hasSameImage = (hook.image ?? image) === image;
  const { network_mode, networks = {} } = hook.networks || hook.network_mode ? hook : service;
  const attachments = Object.entries(networks).map(([key, each]) => [
    key,
    given({ driver_opts: each?.driver_opts }) ?? null,
  ]);
  const labels = Object.entries(deploy?.labels ?? {}).filter(([label]) => INHERITED_LABELS.test(label));
  // The managers add the anonymous volumes, when they have named them.
  const volumes = (service.volumes ?? []).filter(({ source }) => source);
  const job = {
    ...(hasSameImage && { image, pull_policy, user }),
    ...{ platform, working_dir, secrets, configs, volumes_from },
    ...hook,
    environment: { ...service.environment, ...hook.environment },
    labels: containerLabelsOf(hook.labels),
    network_mode,
    networks: Object.fromEntries(attachments),
    volumes: [...volumes, ...(hook.volumes ?? [])],
    healthcheck: { disable: true },
    restart: 'no',
    deploy: {
      ...AS_JOB,
      labels: { ...Object.fromEntries(labels), ...ruleLabelsOf(service) },
      placement: given({ constraints: deploy?.placement?.constraints }),
      resources: given({ limits: deploy?.resources?.limits }),
    },
  };
  return given(job) as ComposeService;
}

/** Covers only what is the same in every checkout. */
function digestOf({ environment }: ComposeService, hooks: readonly ComposePreStart[]): string {
  const own = hooks.map((hook) => [
    [hook.image, hook.entrypoint, hook.command, hook.user, hook.working_dir, hook.privileged],
    Object.entries(hook.environment ?? {}).filter(([key, value]) => entryOf(environment, key) !== value),
  ]);
  return createHash('sha256').update(JSON.stringify(own)).digest('hex').slice(0, 16);
}

/** Like `withJobsAsServices`, for the model before the interpolation. Its hooks get only their names and `env_file`. */
export function withWrittenJobs(written: unknown): unknown {
  if (!isJsonObject(written)) return written;
  const { jobs, services, ...others } = written;
  const entries = [services, jobs].flatMap((each) => (isJsonObject(each) ? Object.entries(each) : []));
  const hooks = entries.flatMap(([name, service]) =>
    [isJsonObject(service) ? (service['pre_start'] ?? []) : []]
      .flat()
      .map((hook, at) => [hookNameOf(name, at + 1), { env_file: [service, hook].flatMap(envFileItemsOf) }]),
  );
  return { ...others, services: Object.fromEntries([...entries, ...hooks]) };
}
