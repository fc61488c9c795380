import { h } from 'preact';
import { type Prepared, prepared, type ReplyOf } from '#proto/api/client.ts';
import type { ServiceJson, ServiceSpecJson } from '#proto/api/docker.ts';
import type { PlanView } from '#proto/api/plans.ts';
import type { RevisionView } from '#proto/api/services.ts';
import { sameValue } from '#proto/types/same-value.ts';
import { request, send } from '../../client/api.ts';
import { followServices } from '../../client/following.ts';
import { counted } from '../../model/format.ts';
import {
  type ContainerForm,
  canaryLines,
  changing,
  type Edit,
  environmentHint,
  forcing,
  formLacks,
  formOf,
  rollingBack,
  scaling,
} from '../../model/service/edits.ts';
import { changesBetween, RESTART_FIELD } from '../../model/service/revisions.ts';
import { canRollBack, isJob } from '../../model/service/summary.ts';
import { succeeded } from '../../model/verdicts.ts';
import { type Action, ActionButton } from '../../parts/action.ts';
import { Differences } from '../../parts/differences.ts';
import { Checkbox, Field } from '../../parts/field.ts';
import { followed } from '../../parts/followed.ts';
import { type Content, html } from '../../parts/html.ts';
import { forecastOf, PlanLines, shownPlan } from '../../parts/plan.ts';
import { Notice } from '../../parts/states.ts';
import type { ServiceProps } from './context.ts';

interface Update {
  readonly current: ServiceJson;
  readonly update: Prepared<ReplyOf<'POST /services/{id}/update'>>;
  readonly body: ServiceSpecJson;
}

interface Replicas {
  readonly replicas: string;
  readonly acceptsWriters?: boolean;
}

const SAME_VERSION =
  'The last change was a restart, so a rollback would restore the same version. Restore an earlier one in the tab Revisions.';

/** The buttons in the header of a service. */
export function ServiceActions({ service, project }: ServiceProps): Content {
  const shared = { right: 'deploy', project } as const;
  const force = isJob(service.Spec)
    ? ({ label: 'Run now', icon: 'play' } as const)
    : ({ label: 'Restart', icon: 'restart' } as const);
  return [
    service.Spec.Mode.Replicated &&
      h(ActionButton<Replicas>, { ...shared, label: 'Scale', icon: 'plus', action: () => scale(service) }),
    h(ActionButton<object>, { ...shared, ...force, action: () => restart(service) }),
    h(ActionButton<ContainerForm>, {
      ...shared,
      label: 'Change',
      icon: 'edit',
      action: () => change(service),
    }),
    canRollBack(service) &&
      h(ActionButton<object>, {
        ...shared,
        label: 'Roll back',
        icon: 'undo',
        action: () => rollBack(service),
      }),
  ];
}

/** Reads the service again, as the command does: its version changes with every step of an update. */
async function updateOf(
  { ID }: ServiceJson,
  { apply, conflict, query }: Omit<Edit, 'command'>,
): Promise<Update> {
  const current = await request('GET /services/{id}', { id: ID });
  const refusal = conflict?.(current);
  if (refusal !== undefined) throw new Error(refusal);
  const [body, version] = [apply(current.Spec), current.Version.Index];
  const args = { id: ID, query: { version, registryAuthFrom: 'spec', ...query }, body };
  return { current, body, update: prepared('POST /services/{id}/update', args) };
}

/** A dialog's last plan, and the spec on which it was made. */
interface Planned {
  spec?: ServiceSpecJson;
  plan?: PlanView;
}

/** Throws if the service no longer has the spec of the plan. The managers refuse a later change, by the update's version. */
async function confirmedUpdateOf(
  service: ServiceJson,
  edit: Omit<Edit, 'command'>,
  { spec }: Planned,
): Promise<Update> {
  const update = await updateOf(service, edit);
  if (sameValue(update.current.Spec, spec)) return update;
  throw new Error(
    `${service.Spec.Name} has changed since the plan was made, so the plan was not applied: open this dialog again for a new plan`,
  );
}

async function planUpdate(
  service: ServiceJson,
  edit: Omit<Edit, 'command'>,
  planned: Planned,
  signal: AbortSignal,
): Promise<Content> {
  const { current, update, body } = await updateOf(service, edit);
  const isRollback = edit.query?.['rollback'] !== undefined;
  const after = isRollback ? current.PreviousSpec : body;
  const changes = changesBetween(current.Spec, after).filter(({ Field }) => Field !== RESTART_FIELD);
  if (isRollback && changes.length === 0) throw new Error(SAME_VERSION);
  const plan = await forecastOf([update], signal);
  if (!signal.aborted) Object.assign(planned, { spec: current.Spec, plan });
  const forecast = shownPlan(plan, { own: isRollback ? [] : canaryLines(current.Spec, body) });
  return html`<div class="column">${forecast}${changes.length > 0 && h(Differences, { changes })}</div>`;
}

function resultOf({ ID, Spec }: ServiceJson, { plan }: Planned, warnings?: readonly string[]): Content {
  const waits = plan?.Services.some(({ Name, Runs }) => Name === Spec.Name && Runs === 'when-due');
  const stored = succeeded(`The next run of ${Spec.Name} has the new settings.`);
  return followed(waits ? () => Promise.resolve([stored]) : followServices([ID]), warnings);
}

/** Returns the parts of an action that sends an edit of the spec. */
function editing<Values extends object>(
  service: ServiceJson,
  editOf: (values: Values) => Edit,
): Pick<Action<Values>, 'command' | 'plan' | 'run'> {
  const planned: Planned = {};
  return {
    command: (values) => editOf(values).command,
    plan: (values, signal) => planUpdate(service, editOf(values), planned, signal),
    run: async (values) => {
      const { Warnings } = await send((await confirmedUpdateOf(service, editOf(values), planned)).update);
      return resultOf(service, planned, Warnings ?? []);
    },
  };
}

function scale(service: ServiceJson): Action<Replicas> {
  const { Name, Mode, TaskTemplate } = service.Spec;
  const now = Mode.Replicated?.Replicas ?? 0;
  // The plan tells whether the box must be ticked.
  const mayAddWriter = (replicas: number): boolean =>
    now <= 1 && replicas > 1 && TaskTemplate.ContainerSpec.Mounts?.some(({ ReadOnly }) => !ReadOnly) === true;
  return {
    ...{ title: `Scale ${Name}`, confirm: 'Scale', initial: { replicas: `${now}` } },
    fields: ({ replicas, acceptsWriters = false }, set) => [
      h(Field, {
        label: 'Tasks',
        type: 'number',
        value: replicas,
        onChange: (value) => set({ replicas: value }),
      }),
      mayAddWriter(Number(replicas)) &&
        h(Checkbox, {
          label: 'Accept the danger second-writer: several tasks may write to the same files',
          value: acceptsWriters,
          onChange: (value) => set({ acceptsWriters: value }),
        }),
    ],
    lacks: ({ replicas }) =>
      /^\d{1,9}$/.test(replicas) && Number(replicas) !== now
        ? undefined
        : `Enter a number of tasks other than ${now}.`,
    ...editing<Replicas>(service, ({ replicas, acceptsWriters }) =>
      scaling(Name, Number(replicas), acceptsWriters && mayAddWriter(Number(replicas))),
    ),
  };
}

function restart(service: ServiceJson): Action {
  const confirm = isJob(service.Spec) ? 'Run' : 'Restart';
  const { Name } = service.Spec;
  return { title: `${confirm} ${Name}`, confirm, initial: {}, ...editing(service, () => forcing(Name)) };
}

function change(service: ServiceJson): Action<ContainerForm> {
  const { Name, TaskTemplate, Labels } = service.Spec;
  const initial = formOf(TaskTemplate.ContainerSpec);
  const stack = Labels?.['com.docker.stack.namespace'];
  return {
    ...{ title: `Change ${Name}`, confirm: 'Update', initial },
    fields: ({ image, env }, set) => html`
      ${h(Field, { label: 'Image', value: image, onChange: (value) => set({ image: value }) })}
      ${h(Field, { label: 'Environment', type: 'lines', hint: environmentHint(TaskTemplate.ContainerSpec), value: env, onChange: (value) => set({ env: value }) })}
      ${stack && h(Notice, { tone: 'neutral' }, `Change the file of the stack ${stack}, too: its next deployment applies what is in the file.`)}`,
    lacks: (form) => formLacks(initial, form),
    ...editing<ContainerForm>(service, (form) => changing(Name, initial, form)),
  };
}

function rollBack(service: ServiceJson): Action {
  const { Name } = service.Spec;
  return {
    title: `Roll back ${Name}`,
    confirm: 'Roll back',
    initial: {},
    ...editing(service, () => rollingBack(service)),
  };
}

/** The route for revisions cannot be planned, so the plan is that of an update to the same spec. */
export function restore(service: ServiceJson, { Revision, Spec }: RevisionView): Action {
  const { Name } = service.Spec;
  const [edit, planned] = [{ apply: () => Spec as ServiceSpecJson }, {}];
  return {
    ...{ title: `Restore revision ${Revision} of ${Name}`, confirm: 'Restore', initial: {} },
    command: () => ['shoal', 'service', 'rollback', Name, `${Revision}`],
    plan: (_, signal) => planUpdate(service, edit, planned, signal),
    run: async () => {
      await confirmedUpdateOf(service, edit, planned);
      const args = { id: service.ID, query: { revision: Revision } };
      await request('POST /shoal/services/{id}/rollback', args);
      return resultOf(service, planned);
    },
  };
}

/** `others` is the number of tasks that still have the old spec. */
export function promote({ ID, Spec }: ServiceJson, others: number): Action {
  const lines = [
    'The canaries are no longer observed.',
    `The update goes on, and replaces ${counted(others, 'more task')}.`,
  ];
  return {
    ...{ title: `Promote the canaries of ${Spec.Name}`, confirm: 'Promote', initial: {} },
    command: () => ['shoal', 'service', 'promote', Spec.Name],
    plan: () => h(PlanLines, { lines }),
    run: async () => {
      await request('POST /shoal/services/{id}/promote', { id: ID });
      return followed(followServices([ID]));
    },
  };
}
