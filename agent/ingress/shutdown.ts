import { join } from 'node:path';
import type { Clock } from '#proto/base/clock.ts';
import { askOnce } from './command-socket.ts';
import { BALANCERS_TABLE, MAPS, SHUTS_DOWN } from './plan/config/names.ts';
import { planPath, WORKER_SOCKET } from './plan/plan-files.ts';
import type { IngressPlace } from './remove.ts';

/** Common load balancers give a server up after two or three failed checks, which are up to 30 s apart. */
const FAILURES = 3;
const WAIT_MS_MAX = 90_000;
const POLL_MS = 250;
const ENTRY = `map ${planPath(MAPS.health)} ${SHUTS_DOWN} true`;

/**
 * Makes the node's health address fail until the next daemon starts. Resolves when each address that has asked for it in the last
 * minute has been told so often enough; at once if there is none, or no HAProxy runs.
 */
export async function leaveLoadBalancers({ folder }: IngressPlace, clock: Clock): Promise<void> {
  const ask = (command: string): Promise<string> => askOnce(join(folder, WORKER_SOCKET), command, clock);
  const untilMs = clock.monotonicMs() + WAIT_MS_MAX;
  while (clock.monotonicMs() < untilMs) {
    // A reload forgets the entry. Only `set` with an existing key has no answer.
    if ((await ask(`set ${ENTRY}`)).trim() !== '') await ask(`add ${ENTRY}`);
    if (!(await ask(`show table ${BALANCERS_TABLE} data.gpc0 lt ${FAILURES}`)).includes('key=')) return;
    await clock.sleep(POLL_MS);
  }
}
