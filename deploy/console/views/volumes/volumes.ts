import { h } from 'preact';
import type { VolumeView } from '#proto/api/volumes.ts';
import { operationText } from '#proto/text/volumes.ts';
import { useApi } from '../../client/use-api.ts';
import { bytesText } from '../../model/format.ts';
import { backupFaultsOf } from '../../model/lists/backups.ts';
import { listedVolumes, placeOf, volumeState } from '../../model/lists/volumes.ts';
import { Badge } from '../../parts/badge.ts';
import { type Content, html } from '../../parts/html.ts';
import { List, ListFilter, muted, objectLinks, withData, withDetail } from '../../parts/list.ts';
import { Page } from '../../parts/page.ts';
import { measuredSize } from '../../parts/size.ts';
import { Empty } from '../../parts/states.ts';
import type { Column } from '../../parts/table.ts';
import { Time } from '../../parts/time.ts';

const servicesOf = ({ Users }: VolumeView): string[] => Users.map(({ Service }) => Service);

const COLUMNS: readonly Column<VolumeView>[] = [
  { heading: 'Name', cell: ({ Name }) => objectLinks('volume', [Name]), sortBy: ({ Name }) => Name },
  {
    heading: 'State',
    cell: (volume) =>
      withDetail(
        h(Badge, volumeState(volume)),
        volume.Operation && operationText(volume.Operation, bytesText),
      ),
    sortBy: ({ State }) => State,
  },
  {
    heading: 'Data on',
    cell: (volume) => objectLinks('node', placeOf(volume).nodes),
    sortBy: ({ Node = '' }) => Node,
  },
  { heading: 'Used by', cell: (volume) => objectLinks('service', servicesOf(volume)) },
  { heading: 'Standby copy', cell: standbyCopy, sortBy: ({ Standby }) => Standby?.At ?? '' },
  { heading: 'Last backup', cell: lastBackup, sortBy: ({ LastBackup }) => LastBackup?.At ?? '' },
  {
    heading: 'Size',
    kind: 'number',
    cell: (volume) => measuredSize(placeOf(volume)) ?? '–',
    sortBy: (volume) => placeOf(volume).SizeBytes ?? -1,
  },
];

export function standbyCopy({ Standby }: VolumeView): Content {
  if (Standby === undefined) return muted('none');
  const { At, Node, NoLoss, LogWarning, Error: error } = Standby;
  const copy = At ? html`${h(Time, { at: At })} on ${Node}` : muted('not complete yet');
  const log = NoLoss
    ? h(Badge, { tone: 'good', text: 'no loss' })
    : LogWarning && h(Badge, { tone: 'warning', text: 'may lose transactions' });
  return html`${copy} ${log} ${error && h(Badge, { tone: 'error', text: 'not renewed' })}`;
}

export function lastBackup(volume: VolumeView): Content {
  const { LastBackup, RepositoryCheck } = volume;
  const time = LastBackup
    ? h(Time, { at: LastBackup.At })
    : muted(RepositoryCheck?.Damage ? 'missing' : 'never');
  return html`${time} ${faultBadges(volume)}`;
}

export function faultBadges(volume: VolumeView): Content {
  return backupFaultsOf(volume).map(({ state }) => html`${h(Badge, state)} `);
}

export function Volumes(): Content {
  const result = useApi('GET /shoal/volumes', { on: ['volume', 'node'] });
  return h(
    Page,
    {
      title: 'Volumes',
      subtitle: 'Where the data is, and who uses it.',
      actions: h(ListFilter, { label: 'Filter volumes' }),
    },
    h(List<VolumeView>, {
      label: 'Volumes',
      result: withData(result, listedVolumes),
      columns: COLUMNS,
      keyOf: ({ Name }) => Name,
      textsOf: (volume) => [volume.Name, volume.State, ...placeOf(volume).nodes, ...servicesOf(volume)],
      empty: h(
        Empty,
        { icon: 'volume', title: 'No volumes' },
        html`<p>A volume appears here when a service mounts it by name.</p>`,
      ),
    }),
  );
}
