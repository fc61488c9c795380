import { h } from 'preact';
import { may } from '../../client/user.ts';
import { objectHref } from '../../model/address.ts';
import type { MoveValues } from '../../model/lists/volumes.ts';
import type { Remedy } from '../../model/overview/remedies.ts';
import { ActionButton } from '../../parts/action.ts';
import { type Content, html } from '../../parts/html.ts';
import { rollBackButton } from '../stack/actions.ts';
import { backupAction, moveAction, recoveryButton, useVolume } from '../volumes/actions.ts';

/** Returns the buttons for remedies. Users get only those that their role allows. */
export function remedyButtons(remedies: readonly Remedy[]): Content {
  const buttons = remedies.map((remedy) =>
    h(RemedyButton, { key: `${remedy.kind} ${remedy.name}`, ...remedy }),
  );
  return buttons.length > 0 && html`<div class="row remedies">${buttons}</div>`;
}

function RemedyButton(remedy: Remedy): Content {
  const { kind, name, project } = remedy;
  if (kind === 'rollback')
    return rollBackButton(name, project, { label: `Roll back ${name}`, kind: 'primary' });
  if (kind === 'deployments')
    return html`<a class="button" href=${objectHref('stack', name, { tab: kind })}>Why it failed</a>`;
  if (kind !== 'logs') return may('deploy', project) && h(VolumeButton, remedy);
  return (
    may('logs', project) &&
    html`<a class="button" href=${objectHref('service', name, { tab: 'logs' })}>Logs</a>`
  );
}

function VolumeButton({ kind, name, project }: Remedy): Content {
  const volume = useVolume(name).data;
  if (volume === undefined) return undefined;
  if (kind === 'recover') return recoveryButton(volume, project, ` ${name}`);
  if (volume.State !== 'ready') return undefined;
  const access = { right: 'deploy', project } as const;
  return kind === 'backup'
    ? h(ActionButton, { ...access, label: 'Back up', icon: 'copy', action: () => backupAction(volume) })
    : h(ActionButton<MoveValues>, {
        ...access,
        label: 'Move',
        icon: 'leave',
        action: () => moveAction(volume),
      });
}
