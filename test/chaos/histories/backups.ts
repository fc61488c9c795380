import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createParts } from '#test/support/engine/restic-repository.ts';
import { readAt, writeAt } from './client.ts';
import { type History, NODES } from './history.ts';
import { type Moment, withAll } from './model.ts';
import type { Drill, Restore } from './plan.ts';

/** A machine in no swarm, which only histories with a drill have. */
export const SPARE = 'w3';
const PASSWORD = 'histories';
/** No client of production writes this number. */
const DRILL_WRITE = 1_000_000;

export async function backUp(history: History): Promise<void> {
  const command = history.backup ? 'shoal backup now' : prepareBackups(history);
  history.backup = history.model.momentOf(await history.spanOf(() => history.operator.run(command)));
}

/** Returns the command that enables backups. Their schedule is hours away, so the model knows of every backup. */
function prepareBackups(history: History): string {
  const { folder } = history.lab.cluster;
  createParts(join(folder, 'repository'), PASSWORD);
  writeFileSync(join(folder, 'password'), PASSWORD);
  return `shoal backup enable ${repositoryOf(history)} --schedule '0 ${(new Date().getUTCHours() + 12) % 24} * * *'`;
}

function repositoryOf({ lab: { cluster } }: History): string {
  return `${cluster.folder}/repository --password-file ${cluster.folder}/password`;
}

export async function restore(history: History, { form }: Restore): Promise<void> {
  const replaced = await goBack(history, lastBackupOf(history), () => RESTORES[form](history));
  if (form === 'undone') await goBackBy(history, replaced, 'shoal backup restore shop --undo --yes');
  // These forms make new volumes.
  if (form === 'as' || form === 'removed') await backUp(history);
}

const RESTORES: Readonly<Record<Restore['form'], (history: History) => Promise<void>>> = {
  stack: async (history) => restoreStack(history, await history.operator.volumes()),
  undone: (history) => RESTORES.stack(history),
  volume: async (history) =>
    history.operator.run(`shoal volume restore ${(await history.volume()).Name} --yes`),
  async as(history) {
    const { files, operator } = history;
    await operator.run(`shoal volume restore ${files.volume} --as ${files.volume}2`);
    files.volume += '2';
    await history.deploy('none', 'shoal deploy --yes --accept data-left:db');
  },
  async removed(history) {
    const volumes = await history.operator.volumes();
    for (const { Name, Losses } of volumes)
      if (Losses?.length) await history.operator.try(`shoal volume acknowledge ${Name}`);
    await history.operator.run('shoal stack rm --volumes --yes shop');
    await restoreStack(history, volumes);
    await history.deploy('none');
  },
};

async function restoreStack(
  { operator }: History,
  volumes: readonly { readonly Name: string }[],
): Promise<void> {
  if (await operator.runIfKnown('shoal backup restore shop --yes')) return;
  for (const { Name } of volumes) await operator.run(`shoal volume restore ${Name} --yes`);
}

/** Runs a command that must bring the data to this moment, if the checkout has it. */
export async function goBackBy(history: History, to: Moment, command: string): Promise<void> {
  await goBack(history, to, () => history.operator.runIfKnown(command));
}

/** Checks that `work` brings the data to this moment, unless it returns false. Returns the moment that it has replaced. */
async function goBack(history: History, to: Moment, work: () => Promise<unknown>): Promise<Moment> {
  let isDone = false;
  const span = await history.spanOf(async () => {
    isDone = (await work()) !== false;
  });
  const replaced = history.model.momentOf(span);
  const lost = await history.check(isDone ? [{ ...span, to, rule: 'moment' }] : []);
  return withAll(replaced, lost);
}

/** Restores the cluster on the spare machine, while production goes on. The drill is the last to attempt a backup. */
export async function drill(history: History, { isDeclared, isOvertaken }: Drill): Promise<void> {
  const { operator, lab, model } = history;
  const { address } = lab.cluster.node(SPARE);
  const command = swarmRestoreOf(history);
  if (!isDeclared || !(await operator.runIfKnown(`${command} --trial`, SPARE)))
    await operator.run(command, SPARE);
  await operator.run('shoal volume restore --lost --yes', SPARE);
  await operator.until('the drill answers', async () => {
    const reading = await readAt(address);
    if (reading !== undefined) model.checkCopy(reading.rows, lastBackupOf(history));
    return reading !== undefined;
  });
  model.confirmInDrill(DRILL_WRITE);
  await operator.until('the drill confirms a write', () => writeAt(address, DRILL_WRITE));
  if (isOvertaken) await backUp(history);
  await operator.try('shoal backup now', SPARE);
  await lab.server(SPARE).powerOff();
}

/** Destroys all servers, and restores the cluster on a new one. */
export async function disaster(history: History): Promise<void> {
  const { operator, lab, client } = history;
  await goBack(history, lastBackupOf(history), async () => {
    await Promise.all(NODES.map((node) => lab.server(node).powerOff()));
    await lab.server(SPARE).powerOn('empty');
    operator.manager = SPARE;
    client.addresses = [lab.cluster.node(SPARE).address];
    await operator.run(`${swarmRestoreOf(history)} --production`);
    await operator.run('shoal volume restore --lost --yes');
  });
}

function swarmRestoreOf(history: History): string {
  return `shoal swarm restore --repository ${repositoryOf(history)} --advertise-addr ${history.lab.cluster.node(SPARE).address}`;
}

export function lastBackupOf({ backup }: History): Moment {
  if (backup === undefined) throw new Error('the plan needs a backup before this action');
  return backup;
}
