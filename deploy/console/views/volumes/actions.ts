import { h } from 'preact';
import type { Prepared } from '#proto/api/client.ts';
import type { RestorePlan } from '#proto/api/restores.ts';
import type { BackupView, OperationView, StartedView, VolumeView } from '#proto/api/volumes.ts';
import { isLost, liveWarning, operationText } from '#proto/text/volumes.ts';
import { acceptanceOf } from '#proto/types/acceptance.ts';
import { request, send } from '../../client/api.ts';
import { followOperation, followTasksOf } from '../../client/following.ts';
import { useStatus } from '../../client/live.ts';
import type { Loading } from '../../client/use-api.ts';
import { useApi } from '../../client/use-api.ts';
import { bytesText, relativeText } from '../../model/format.ts';
import {
  backupNotice,
  failoverChange,
  keepChange,
  type MoveValues,
  moveChange,
  operationChange,
  type RestoreValues,
  repositoryOf,
  restoreChange,
  restoreLack,
  restoreLines,
} from '../../model/lists/volumes.ts';
import { succeeded } from '../../model/verdicts.ts';
import type { Action } from '../../parts/action.ts';
import { ActionButton } from '../../parts/action.ts';
import { type Accepted, dangerBoxes } from '../../parts/dangers.ts';
import { Checkbox, Field } from '../../parts/field.ts';
import { followed } from '../../parts/followed.ts';
import { type Content, html } from '../../parts/html.ts';
import { Meter } from '../../parts/meter.ts';
import { PlanLines, planOf } from '../../parts/plan.ts';
import { Notice } from '../../parts/states.ts';
import { Time } from '../../parts/time.ts';

interface NodeFieldProps {
  readonly value: string;
  readonly onChange: (node: string) => void;
  readonly except?: string | undefined;
}

const ORIGINS = {
  'this volume': '',
  'earlier volume': ' The backup is of an earlier volume with this name.',
  'other cluster': ' The backup is of another cluster.',
};

function NodeField({ except, ...input }: NodeFieldProps): Content {
  const names = (useStatus()?.Nodes ?? [])
    .filter(
      ({ Name, State, Availability }) => Name !== except && State === 'ready' && Availability === 'active',
    )
    .map(({ Name }) => Name);
  return h(Field, {
    label: 'Node',
    options: [{ value: '', label: 'Let the managers choose' }, ...names],
    ...input,
  });
}

async function begin(change: Prepared<StartedView>): Promise<Content> {
  return followed(followOperation(await send(change)));
}

export function moveAction({ Name, Node }: VolumeView): Action<MoveValues> {
  const hint = 'Bytes per second while the tasks run. They stop only for the last changes.';
  return {
    title: `Move ${Name}`,
    confirm: 'Move',
    initial: { node: '', rate: '' },
    fields: ({ node, rate }, set) => [
      h(NodeField, { value: node, except: Node, onChange: (value) => set({ node: value }) }),
      h(Field, {
        label: 'Speed limit',
        placeholder: 'such as 50M',
        hint,
        value: rate,
        onChange: (value) => set({ rate: value }),
      }),
    ],
    command: (values) => moveChange(Name, values).command,
    plan: (values, signal) => planOf([moveChange(Name, values)], signal),
    run: (values) => begin(moveChange(Name, values)),
  };
}

export function backupAction(volume: VolumeView): Action {
  const change = operationChange(volume.Name, 'backup');
  const line = `${volume.Node} writes a backup to ${repositoryOf(volume)}. Older ones that shoal.backup.keep does not cover are deleted.`;
  return {
    title: `Back up ${volume.Name}`,
    confirm: 'Back up',
    initial: {},
    command: () => change.command,
    plan: (_, signal) => planOf([change], signal, { own: [line], notice: backupNotice(volume) }),
    run: () => begin(change),
  };
}

export function restoreAction(
  volume: VolumeView,
  backup: Pick<BackupView, 'ID' | 'At' | 'Origin' | 'Live'>,
): Action<RestoreValues> {
  const { Name } = volume;
  const age = relativeText(Date.parse(backup.At), Date.now());
  const origin = ORIGINS[backup.Origin];
  const warning =
    `Tasks stop, and continue without what was written since the backup (${age}). The replaced directory is set aside.${origin} ${liveWarning(backup, volume) ?? ''}`.trim();
  let dangers: readonly string[] = [];
  return {
    title: `Restore ${Name} from backup ${backup.ID}`,
    confirm: 'Restore',
    isDangerous: true,
    initial: { replaces: true, newName: `${Name}_restored`, node: '' },
    fields: ({ replaces, newName, node, accepted = [] }, set) => [
      h(Checkbox, {
        label: 'Restore into a new volume, and leave this one as it is',
        value: !replaces,
        onChange: (value) => set({ replaces: !value }),
      }),
      !replaces &&
        h(Field, { label: 'New volume', value: newName, onChange: (value) => set({ newName: value }) }),
      h(NodeField, { value: node, onChange: (value) => set({ node: value }) }),
      dangerBoxes(dangers, { accepted }, set),
    ],
    lacks: restoreLack,
    command: (values) => restoreChange(Name, backup, values).command,
    hasOpenDanger: ({ replaces, accepted = [] }) =>
      replaces && dangers.some((each) => !accepted.includes(each)),
    plan: async (values, signal) => {
      // A restore takes the other volumes of its pause along.
      const body = { Volumes: [Name], BackupID: backup.ID };
      const moment = values.replaces
        ? await request('POST /shoal/restores/plan', { body, signal })
        : undefined;
      dangers = moment?.Dangers?.map(({ Accept }) => Accept) ?? [];
      const effects = await planOf([restoreChange(Name, backup, { ...values, accepted: dangers })], signal);
      return html`${moment && [h(Notice, { tone: 'warning' }, warning), momentPlan(Name, moment)]}${effects}`;
    },
    run: (values) => begin(restoreChange(Name, backup, values)),
  };
}

function momentPlan(name: string, plan: RestorePlan): Content {
  const dangers = (plan.Dangers ?? []).map(({ Message }) => Message);
  return [
    h(PlanLines, { lines: restoreLines(name, plan) }),
    [...dangers, ...plan.Warnings].map((warning) => h(Notice, { tone: 'warning' }, warning)),
  ];
}

function failoverAction({ Name, Standby, Users }: VolumeView): Action<{ readonly takesOld: boolean }> {
  const services = Users.flatMap(({ Service, Bound }) => (Bound ? Service : [])).join(', ') || Name;
  const age = relativeText(Date.parse(Standby?.LossSince ?? Standby?.At ?? ''), Date.now());
  const data = Standby?.NoLoss
    ? 'every confirmed transaction'
    : `the data of the standby copy (${age}). What was written since then is missing`;
  const notice = `${services} starts on ${Standby?.Node}, with ${data}.`;
  return {
    title: `Fail over ${Name}`,
    confirm: 'Fail over',
    isDangerous: true,
    initial: { takesOld: false },
    fields: ({ takesOld }, set) =>
      h(Checkbox, {
        label: 'Also take a copy from long before the loss',
        value: takesOld,
        onChange: (value) => set({ takesOld: value }),
      }),
    command: ({ takesOld }) => failoverChange(Name, takesOld).command,
    plan: ({ takesOld }, signal) => planOf([failoverChange(Name, takesOld)], signal, { notice }),
    run: ({ takesOld }) => begin(failoverChange(Name, takesOld)),
  };
}

function keepAction(volume: VolumeView): Action<Accepted> {
  const { Name, Message = '' } = volume;
  const [change, danger] = [keepChange(Name), acceptanceOf('old-data', Name)];
  const lines = ['Its tasks continue with the older data, and without the later writes.'];
  return {
    title: `Keep the older data of ${Name}`,
    confirm: 'Keep',
    isDangerous: true,
    initial: { accepted: [] },
    fields: (values, set) => dangerBoxes([danger], values, set),
    hasOpenDanger: ({ accepted }) => !accepted.includes(danger),
    command: () => change.command,
    plan: () => h(PlanLines, { lines, warnings: [Message] }),
    run: async () => {
      const kept = (await send(change)).Volumes.map((each) =>
        succeeded(`Volume ${each} continues with the older data.`),
      );
      const tasks = followTasksOf(volume);
      return followed(async (signal) => [...kept, ...(await tasks(signal))]);
    },
  };
}

/** Returns the button that continues a lost volume from its newest copy, or an outdated one from its older data. */
export function recoveryButton(volume: VolumeView, project: string | undefined, suffix = ''): Content {
  const { State, Recovery, LastBackup, Operation } = volume;
  const look = { right: 'deploy', project } as const;
  if (State === 'outdated')
    return h(ActionButton<Accepted>, {
      ...look,
      label: `Keep older data${suffix && ` of${suffix}`}`,
      icon: 'play',
      action: () => keepAction(volume),
    });
  if (!isLost(volume) || Operation !== undefined) return undefined;
  if (Recovery === 'failover')
    return h(ActionButton<{ readonly takesOld: boolean }>, {
      ...look,
      label: `Fail over${suffix}`,
      icon: 'play',
      action: () => failoverAction(volume),
    });
  if (Recovery === undefined || LastBackup === undefined) return undefined;
  const action = (): Action<RestoreValues> => restoreAction(volume, { ...LastBackup, Origin: 'this volume' });
  return h(ActionButton<RestoreValues>, { ...look, label: `Restore${suffix}`, icon: 'undo', action });
}

export function cancelAction(name: string, { Kind: kind, Recurs, Reason }: OperationView): Action {
  const change = operationChange(name, 'cancel');
  const warnings = Recurs
    ? [`The managers will begin the ${kind} again, as long as its cause lasts: ${Reason}.`]
    : [];
  return {
    title: `End the ${kind} of ${name}`,
    confirm: `End the ${kind}`,
    initial: {},
    command: () => change.command,
    plan: () => h(PlanLines, { lines: [`This ${kind} ends. The data stays as it was.`], warnings }),
    run: async () => {
      await send(change);
      return h(
        Notice,
        { tone: Recurs ? 'warning' : 'good' },
        [`This ${kind} has ended.`, ...warnings].join(' '),
      );
    },
  };
}

export function useVolume(name: string): Loading<VolumeView> {
  return useApi('GET /shoal/volumes/{name}', { name, on: ['volume', 'node', 'cluster'] });
}

export function Progress({ operation }: { readonly operation: OperationView }): Content {
  const { CopiedBytes: value, TotalBytes: max, Reason, StartedAt } = operation;
  const content = html`
    <div class="column">
      <b class="list-sentence">${operationText(operation, bytesText)}</b>
      ${max > 0 && h(Meter, { label: 'Copied', value, max, tone: 'busy' })}
      <span class="muted small">Started ${h(Time, { at: StartedAt })}: ${Reason}</span>
    </div>`;
  return h(Notice, { tone: 'busy' }, content);
}
