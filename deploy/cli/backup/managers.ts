import { ApiError, callApi } from '#proto/api/client.ts';
import type { ManagersBackupView } from '#proto/api/managers.ts';
import { systemClock } from '#proto/base/clock.ts';
import { refused, ShoalError } from '#proto/base/errors.ts';
import type { EngineClient } from '../engine-client.ts';
import { withProgress } from '../progress/waiting.ts';

const POLL_MS = 300;

/** Has the leader write the managers' state to the swarm's repository, and waits for the result. */
export async function backupToRepository(client: EngineClient): Promise<void> {
  // A backup that is running already may lack the latest changes.
  while (!(await start(client))) await withProgress('waiting for an earlier backup', untilEnded(client));
  const {
    Repository,
    LastID,
    Warning,
    Error: error,
  } = await withProgress('backing up the managers', untilEnded(client));
  if (error !== undefined) throw refused(`the managers were not backed up: ${error}`);
  console.log(`Backup ${LastID} of the managers is in ${Repository}.`);
  if (Warning !== undefined) console.error(`Warning: ${Warning}`);
}

/** Returns false if a backup is running. */
async function start(client: EngineClient): Promise<boolean> {
  try {
    await callApi(client, 'POST /shoal/managers-backup');
    return true;
  } catch (error) {
    if (error instanceof ApiError && error.status === 409) return false;
    throw error;
  }
}

async function untilEnded(client: EngineClient): Promise<ManagersBackupView> {
  for (;;) {
    await systemClock.sleep(POLL_MS);
    const state = await callApi(client, 'GET /shoal/managers-backup');
    if (state === null)
      throw new ShoalError('NOT_FOUND', "the swarm's label shoal.backup.repository was removed meanwhile");
    if (!state.Running) return state;
  }
}
