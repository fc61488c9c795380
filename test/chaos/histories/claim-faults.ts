import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { cutOff } from '../links.ts';
import type { Server } from '../server.ts';
import { type History, nodeOf } from './history.ts';
import { Violation } from './model.ts';
import { LATE_MS } from './outages.ts';
import type { ClaimFaults, Fault } from './postgres-plan.ts';

/* Faults around the claim "no loss". No disk is destroyed, and no loss is accepted, so every write must stay. */

/** Longer than a stall that ends the claim, and than the silence after which a node is down. */
const AWAY_MS = { soon: 8_000, late: 25_000 };
const LOOK_EVERY_MS = 10;
/** It covers a restart of the database on a busy machine. */
const MOMENT_MS_MAX = 240_000;
/** The data's node asks to leave after 4 to 5 seconds. */
const ASKS_AFTER_MS = 4_000;

export async function runClaimFaults(history: History, action: ClaimFaults): Promise<void> {
  const { lab, operator, note } = history;
  const volume = await history.volume();
  const serverOf = (role: Fault['target']): Server => lab.server(nodeOf(role, volume));
  {
    await using repairs = new AsyncDisposableStack();
    await reach(history, action, { data: serverOf('data'), follower: serverOf('other') }, repairs);
    for (const { kind, target, afterMs } of action.faults) {
      await sleep(afterMs);
      note(`${serverOf(target).node.name}: ${kind}`);
      await inflict(kind, serverOf(target), repairs);
    }
    const goneMs = Date.now();
    await operator.wait(AWAY_MS[action.end]);
    const isDataOff = !serverOf('data').isOn && action.faults.length === 1;
    if (action.end === 'late' && isDataOff) await requireFailover(history, goneMs);
    else if (action.end === 'late')
      await operator.sees(() => history.client.servedMs > goneMs, LATE_MS - AWAY_MS.late);
    note(
      `the faults end; the application ${history.client.servedMs > goneMs ? 'has answered' : 'was silent'}`,
    );
  }
  await operator.untilManaged();
  await operator.untilWhole();
  history.wholeSinceMs = Date.now();
}

/** If "no loss" is shown while the data's node is off, a failover must be possible. */
async function requireFailover(history: History, goneMs: number): Promise<void> {
  const { operator, client, project } = history;
  await operator.until('the node is down', async () => (await operator.nodeStates()).includes('down'));
  const { Name, Standby } = await history.volume();
  if (!Standby?.NoLoss && project.policy === 'manual') return;
  if (project.policy === 'manual') await operator.run(`shoal volume failover ${Name} --yes`);
  if (!(await history.isServedAsPromised(goneMs)))
    throw new Violation('no-loss', `no write was confirmed since ${new Date(client.servedMs).toISOString()}`);
}

/** Resolves when the claim is at this point. The record of the data's node shows that sooner than the API. */
async function reach(
  { files, note }: History,
  { moment }: ClaimFaults,
  { data, follower }: Readonly<Record<'data' | 'follower', Server>>,
  repairs: AsyncDisposableStack,
): Promise<void> {
  const record = join(data.node.dataRoot, 'volumes', files.volume, 'log-source.json');
  const untilWaiting = async (isWanted: boolean): Promise<void> => {
    const untilMs = performance.now() + MOMENT_MS_MAX;
    while (readFileSync(record, 'utf8').includes('"waitsFor"') !== isWanted) {
      if (performance.now() > untilMs)
        throw new Error(`commits have not ${isWanted ? 'begun' : 'ceased'} to wait`);
      await sleep(LOOK_EVERY_MS);
    }
  };
  if (moment === 'sync') return;
  if (moment === 'entering') {
    note('the database ends, and restarts');
    data.signal('postgres', 'SIGQUIT');
    await untilWaiting(false);
    return untilWaiting(true);
  }
  note('the follower hangs');
  await inflict('frozen-follower', follower, repairs);
  await (moment === 'asking' ? sleep(ASKS_AFTER_MS) : untilWaiting(false));
}

async function inflict(kind: Fault['kind'], server: Server, repairs: AsyncDisposableStack): Promise<void> {
  switch (kind) {
    case 'killed-follower':
      return server.signal('pg_receivewal', 'SIGKILL');
    case 'frozen-follower':
      server.signal('pg_receivewal', 'SIGSTOP');
      return repairs.defer(() => server.signal('pg_receivewal', 'SIGCONT'));
    case 'killed-daemon':
      await server.stop('SIGKILL');
      return repairs.defer(() => server.start());
    case 'power-cut':
      await server.powerOff();
      return repairs.defer(() => server.powerOn());
    case 'cut-off':
      return void repairs.use(await cutOff(server.node));
  }
}
