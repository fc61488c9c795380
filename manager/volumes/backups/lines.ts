import type { BackupLineView } from '#proto/api/managers.ts';
import { implement } from '#proto/api/routes.ts';
import type { Route } from '#proto/http/router.ts';
import { emptyReply, json } from '#proto/http/types.ts';
import type { StoredBackup } from '#proto/types/volumes/backups.ts';
import { choiceText, lastOfLine, tipsOf } from '#proto/types/volumes/forks.ts';
import type { Handlers } from '../../api/handlers.ts';
import { suspendedView } from '../../control/suspensions.ts';
import type { Source } from '../../leader/force-new-cluster.ts';

export function lineViews(backups: readonly StoredBackup[]): BackupLineView[] {
  return tipsOf(backups).map((head) => ({ BackupID: head.id, Description: choiceText(head, backups) }));
}

/** `isNamed`: the request has the backup's id. */
export function sourceOf(chosen: StoredBackup, backups: readonly StoredBackup[], isNamed: boolean): Source {
  return {
    stateAtMs: chosen.atMs,
    lastBackupAtMs: lastOfLine(chosen, backups).atMs,
    isChosen: isNamed && tipsOf(backups.filter(({ clusterId }) => clusterId === chosen.clusterId)).length > 1,
  };
}

/** Returns the routes for what waits for an operator after a restore. */
export function restoredClusterRoutes({ reads, writes }: Pick<Handlers, 'reads' | 'writes'>): Route[] {
  const calling = (method: 'resume' | 'endTrial') =>
    writes(async ({ control }) => {
      await control.cluster[method]();
      return emptyReply();
    });
  return [
    implement(
      'GET /shoal/suspended',
      reads((view) => json(suspendedView(view))),
    ),
    implement('POST /shoal/resume', calling('resume')),
    implement('POST /shoal/end-trial', calling('endTrial')),
  ];
}
