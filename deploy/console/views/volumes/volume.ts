import { h } from 'preact';
import type { BackupView, CopyView, OutcomeView, VolumeView } from '#proto/api/volumes.ts';
import { stackOf } from '#proto/types/stacks.ts';
import { useProjectOf } from '../../client/projects.ts';
import { useApi } from '../../client/use-api.ts';
import { hrefOf } from '../../model/address.ts';
import { backupFaultsOf } from '../../model/lists/backups.ts';
import type { RestoreValues } from '../../model/lists/volumes.ts';
import {
  type MoveValues,
  ON_NODE_LOSS,
  outcomeState,
  placeOf,
  repositoryOf,
  volumeState,
} from '../../model/lists/volumes.ts';
import { ActionButton } from '../../parts/action.ts';
import { Badge } from '../../parts/badge.ts';
import { Card, Facts } from '../../parts/card.ts';
import { type Content, html } from '../../parts/html.ts';
import { muted, objectLinks, withDetail } from '../../parts/list.ts';
import { Page, type ViewProps } from '../../parts/page.ts';
import { measuredSize } from '../../parts/size.ts';
import { Empty, loaded, Notice } from '../../parts/states.ts';
import { type Column, Table } from '../../parts/table.ts';
import { Time } from '../../parts/time.ts';
import {
  backupAction,
  cancelAction,
  moveAction,
  Progress,
  recoveryButton,
  restoreAction,
  useVolume,
} from './actions.ts';
import { lossNotices } from './losses.ts';
import { RestoreTests } from './restore-tests.ts';
import { faultBadges, lastBackup, standbyCopy } from './volumes.ts';

const COPY_KINDS = { local: 'the node’s own directory', stray: 'stray: no task gets it', aside: 'set aside' };

const COPY_COLUMNS: readonly Column<CopyView>[] = [
  { heading: 'Node', cell: ({ Node }) => objectLinks('node', [Node]) },
  { heading: 'Directory', cell: ({ Kind, Path }) => withDetail(COPY_KINDS[Kind], Path) },
  { heading: 'Deletion', cell: ({ Until }) => (Until ? h(Time, { at: Until }) : muted('never')) },
  {
    heading: 'Size',
    kind: 'number',
    cell: (copy) => measuredSize(copy) ?? '–',
  },
];

const OUTCOME_COLUMNS: readonly Column<OutcomeView>[] = [
  { heading: 'Operation', cell: ({ Kind }) => Kind },
  { heading: 'Result', cell: (outcome) => withDetail(h(Badge, outcomeState(outcome)), outcome.Error) },
  { heading: 'Node', cell: ({ Node }) => objectLinks('node', [Node]) },
  { heading: 'Ended', cell: ({ EndedAt }) => h(Time, { at: EndedAt }) },
];

export function Volume({ name }: ViewProps): Content {
  const result = useVolume(name);
  const project = useProjectOf('Volumes')(name);
  const { data } = result;
  return h(
    Page,
    {
      title: name,
      crumbs: [{ label: 'Volumes', href: hrefOf(['volumes']) }],
      badge: data && [h(Badge, volumeState(data)), faultBadges(data)],
      actions: data && actions(data, project),
    },
    loaded(result, (volume) => [
      notices(volume),
      lossNotices(volume, project),
      html`<div class="grid">${dataCard(volume, project)}${safetyCard(volume)}</div>`,
      volume.Followed && h(Backups, { key: `${name} ${volume.LastBackup?.ID}`, volume, project }),
      testsCard(volume),
      tableCard('Last operations', OUTCOME_COLUMNS, volume.Outcomes.toReversed(), ({ Kind }) => Kind),
      tableCard(
        volume.Followed ? 'Other copies' : 'Directories',
        COPY_COLUMNS,
        volume.Copies,
        ({ Node, Path }) => `${Node} ${Path}`,
      ),
    ]),
  );
}

function actions(volume: VolumeView, project: string): Content {
  const access = { right: 'deploy', project } as const;
  const { Operation } = volume;
  if (Operation !== undefined)
    return h(ActionButton, {
      ...access,
      label: `End the ${Operation.Kind}`,
      icon: 'close',
      action: () => cancelAction(volume.Name, Operation),
    });
  if (volume.State !== 'ready') return recoveryButton(volume, project);
  return [
    repositoryOf(volume) &&
      h(ActionButton, { ...access, label: 'Back up', icon: 'copy', action: () => backupAction(volume) }),
    h(ActionButton<MoveValues>, {
      ...access,
      label: 'Move',
      icon: 'leave',
      action: () => moveAction(volume),
    }),
  ];
}

function notices(volume: VolumeView): Content {
  const { Message, Operation, CannotMove, Users, LastBackup } = volume;
  const warnings = [
    volume.NotLoaded && `The restore is not complete: ${volume.NotLoaded}`,
    CannotMove && `The data has not left its node: ${CannotMove}`,
    volume.Standby?.Error && `The standby copy is not renewed: ${volume.Standby.Error}`,
    volume.Standby?.LogWarning && `A failover may lose transactions: ${volume.Standby.LogWarning}`,
    LastBackup?.Warning,
    ...Users.map(({ Warning }) => Warning),
  ];
  return [
    Operation && h(Progress, { operation: Operation }),
    Message && h(Notice, { tone: volumeState(volume).tone === 'error' ? 'error' : 'neutral' }, Message),
    backupFaultsOf(volume).map(({ message }) => h(Notice, { tone: 'error' }, message)),
    warnings.map((warning) => warning && h(Notice, { tone: 'warning' }, warning)),
  ];
}

function dataCard(volume: VolumeView, project: string): Content {
  const { nodes, ...size } = placeOf(volume);
  const facts = {
    'Data on': objectLinks('node', nodes),
    Size: measuredSize(size) ?? muted('not measured yet'),
    'Used by': objectLinks(
      'service',
      volume.Users.map(({ Service }) => Service),
      Number.POSITIVE_INFINITY,
    ),
    Project: project || undefined,
    Created: h(Time, { at: volume.CreatedAt }),
  };
  return h(Card, { title: 'Data' }, h(Facts, { facts }));
}

function safetyCard(volume: VolumeView): Content {
  const { OnNodeLoss, NextBackupAt, RepositoryCheck, Generation, Followed } = volume;
  const apart = volume.Users.flatMap(({ Service, Warning }) => (Followed && Warning ? Service : []));
  const facts = {
    Tasks:
      apart.length > 0
        ? `those of ${apart.join(', ')} use other data`
        : Followed
          ? 'run where the data is'
          : 'get the directory of their own node',
    'If its node is lost': OnNodeLoss && ON_NODE_LOSS[OnNodeLoss],
    'Standby copy': Followed ? standbyCopy(volume) : undefined,
    'Last backup': lastBackup(volume),
    'Next backup': NextBackupAt ? h(Time, { at: NextBackupAt }) : muted('not scheduled'),
    [RepositoryCheck?.Error === undefined ? 'Backups last checked' : 'Last check failed']:
      RepositoryCheck?.CheckedAt && h(Time, { at: RepositoryCheck.CheckedAt }),
    Generation,
  };
  return h(Card, { title: 'Protection' }, h(Facts, { facts }));
}

function testsCard(volume: VolumeView): Content {
  const stack = stackOf(volume.Labels);
  return stack && volume.Followed && repositoryOf(volume) && h(RestoreTests, { stack, volume: volume.Name });
}

function tableCard<Row>(
  label: string,
  columns: readonly Column<Row>[],
  rows: readonly Row[],
  keyOf: (row: Row) => string,
): Content {
  return (
    rows.length > 0 &&
    h(Card, { title: label, isFlush: true }, h(Table<Row>, { label, columns, rows, keyOf }))
  );
}

const COLUMNS: readonly Column<BackupView>[] = [
  { heading: 'Backup', cell: ({ ID }) => html`<code>${ID}</code>` },
  { heading: 'Written', cell: ({ At }) => h(Time, { at: At }) },
  { heading: 'Of', cell: ({ Origin }) => Origin },
  {
    heading: 'Size',
    kind: 'number',
    cell: (backup) => measuredSize(backup) ?? muted('not recorded'),
  },
];

/** Reads the repository once, because that starts restic. Give it a new key after a backup. */
function Backups({ volume, project }: { readonly volume: VolumeView; readonly project: string }): Content {
  const repository = repositoryOf(volume);
  const result = useApi('GET /shoal/volumes/{name}/backups', {
    name: volume.Name,
    isWanted: Boolean(repository),
  });
  const restore = (backup: BackupView): Content =>
    volume.Operation === undefined &&
    h(ActionButton<RestoreValues>, {
      label: 'Restore',
      icon: 'undo',
      kind: 'quiet',
      right: 'deploy',
      project,
      action: () => restoreAction(volume, backup),
    });
  const table = (backups: readonly BackupView[]): Content =>
    h(Table<BackupView>, {
      label: 'Backups',
      columns: [...COLUMNS, { heading: 'Actions', kind: 'actions', cell: restore }],
      rows: backups.toReversed(),
      keyOf: ({ ID }) => ID,
      empty: h(Empty, { icon: 'clock', title: 'No backup yet' }),
    });
  const advice = html`
    <p>If its disk is lost, so is the data. <code>shoal backup enable REPOSITORY</code> turns backups on.</p>`;
  const content = repository
    ? loaded(result, table)
    : h(Empty, { icon: 'warning', title: 'This volume has no backups' }, advice);
  return h(Card, { title: 'Backups', note: repository, isFlush: true }, content);
}
