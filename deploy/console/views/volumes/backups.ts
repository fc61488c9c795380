import { h } from 'preact';
import type { BackupView, VolumeView } from '#proto/api/volumes.ts';
import { useApi } from '../../client/use-api.ts';
import { type RestoreValues, repositoryOf, sizeText } from '../../model/lists/volumes.ts';
import { ActionButton } from '../../parts/action.ts';
import { Card } from '../../parts/card.ts';
import { type Content, html } from '../../parts/html.ts';
import { Empty, loaded } from '../../parts/states.ts';
import { type Column, Table } from '../../parts/table.ts';
import { Time } from '../../parts/time.ts';
import { restoreAction } from './actions.ts';

const COLUMNS: readonly Column<BackupView>[] = [
  { heading: 'Backup', cell: ({ ID }) => html`<code>${ID}</code>` },
  { heading: 'Written', cell: ({ At }) => h(Time, { at: At }) },
  { heading: 'Of', cell: ({ Origin }) => Origin },
  {
    heading: 'Size',
    kind: 'number',
    cell: ({ SizeBytes }) => sizeText(SizeBytes),
  },
];

/** Reads the repository once, because that starts restic. Give it a new key after a backup. */
export function Backups({
  volume,
  project,
}: {
  readonly volume: VolumeView;
  readonly project: string;
}): Content {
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
    <p>If its disk is lost, so is the data. The labels <code>shoal.backup.repository</code> and${' '}
      <code>shoal.backup.password-secret</code> of the swarm or the volume turn backups on.</p>`;
  const content = repository
    ? loaded(result, table)
    : h(Empty, { icon: 'warning', title: 'This volume has no backups' }, advice);
  return h(Card, { title: 'Backups', note: repository, isFlush: true }, content);
}
