import { writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { messageOf } from '#proto/base/errors.ts';
import { openLab } from '../lab.ts';
import { backUp, disaster, drill, restore, SPARE } from './backups.ts';
import { runClaimFaults } from './claim-faults.ts';
import { History } from './history.ts';
import { Violation } from './model.ts';
import { runOutage } from './outages.ts';
import { type Action, planOf } from './plan.ts';
import { coldStart, removeAndDeploy, returnFromSnapshot } from './returns.ts';

export interface HistoryOpts {
  readonly atOnce: number;
  readonly checkout: string;
  readonly verbose?: true;
}

/** Runs each history on a cluster of its own, and returns whether all have passed. */
export async function runHistories(
  seeds: readonly number[],
  opts: HistoryOpts,
  interrupt: AbortSignal,
): Promise<boolean> {
  const waiting = seeds.values();
  const passed: number[] = [];
  const work = async (): Promise<void> => {
    for (const seed of waiting)
      if (!interrupt.aborted && (await passes(seed, opts, interrupt))) passed.push(seed);
  };
  await Promise.all(Array.from({ length: opts.atOnce }, work));
  const others = seeds.filter((seed) => !passed.includes(seed));
  console.log(`${passed.length} of ${seeds.length} histories have passed`);
  if (others.length > 0) console.log(`to repeat the others: npm run chaos -- --seeds ${others.join(' ')}`);
  return others.length === 0;
}

async function passes(seed: number, opts: HistoryOpts, interrupt: AbortSignal): Promise<boolean> {
  const lines: string[] = [];
  const note = (text: string): void => {
    lines.push(`${new Date().toISOString().slice(11, 21)} ${text}`);
    if (opts.verbose) console.log(`[${seed}] ${lines.at(-1)}`);
  };
  const beganMs = performance.now();
  try {
    const confirmed = await runHistory(seed, resolve(opts.checkout), note, interrupt);
    console.log(
      `seed ${seed}: passed; ${confirmed} writes in ${Math.round((performance.now() - beganMs) / 1_000)} s`,
    );
    return true;
  } catch (error) {
    const reason = messageOf(error);
    console.log(`seed ${seed}: ${error instanceof Violation ? 'VIOLATION' : 'STUCK'}: ${reason}`);
    if (!opts.verbose) console.log(lines.join('\n').replace(/^/gm, '    '));
    return false;
  }
}

/** Returns the number of confirmed writes. */
async function runHistory(
  seed: number,
  checkout: string,
  note: History['note'],
  interrupt: AbortSignal,
): Promise<number> {
  const { project, actions } = planOf(seed);
  const hasSpare = actions.some(({ kind }) => kind === 'drill');
  note(`project ${JSON.stringify(project)}`);
  await using lab = await openLab({
    managers: 1,
    workers: hasSpare ? 3 : 2,
    ...(project.isPostgres && { diskSize: '1G' }),
    program: join(checkout, 'deploy/bin/shoald'),
  });
  await using history = new History({ project, checkout }, { lab, note, interrupt });
  try {
    if (hasSpare) {
      await history.operator.run('docker swarm leave', SPARE);
      await history.operator.run(`docker node rm --force ${SPARE}`);
    }
    await history.begin();
    await history.written();
    for (const action of actions) {
      if (project.isPostgres) await history.untilNoLoss();
      note(`action ${JSON.stringify(action)}`);
      await act(history, action);
      await history.written();
      await history.check();
    }
    return history.client.confirmed;
  } catch (error) {
    if (!interrupt.aborted) await keepEvidence(history);
    throw error;
  }
}

async function act(history: History, action: Action): Promise<void> {
  if ('target' in action) return runOutage(history, action);
  if (action.kind === 'claim-faults') return runClaimFaults(history, action);
  if (action.kind === 'deploy') return history.deploy(action.change);
  if (action.kind === 'restore') return restore(history, action);
  if (action.kind === 'snapshot') return returnFromSnapshot(history, action);
  if (action.kind === 'cold-start') return coldStart(history, action);
  if (action.kind === 'remove') return removeAndDeploy(history, action);
  if (action.kind === 'drill') return drill(history, action);
  return { backup: backUp, drain, next: followAdvice, disaster }[action.kind](history);
}

async function drain(history: History): Promise<void> {
  const { Node } = await history.volume();
  await history.operator.run(`shoal node update --availability drain ${Node}`);
  await history.operator.run(`docker node update --availability active ${Node}`);
}

/** All servers run, so the operator expects to lose nothing by this. */
async function followAdvice(history: History): Promise<void> {
  for (const command of await history.advice())
    await (command.startsWith('shoal deploy')
      ? history.deploy('none', command)
      : history.operator.try(command));
}

async function keepEvidence({ lab, operator, note }: History): Promise<void> {
  const folder = lab.saveLogs();
  const { code, out } = await operator.try('shoal status');
  if (code === 0) note(out.trim());
  writeFileSync(
    join(folder, 'volumes.json'),
    JSON.stringify(await operator.volumes().catch(messageOf), null, 2),
  );
  writeFileSync(join(folder, 'tasks.txt'), (await operator.try('docker stack ps --no-trunc shop')).out);
  note(`the daemons' logs, the volumes and the tasks are in ${folder}`);
}
