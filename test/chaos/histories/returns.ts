import type { VolumeView } from '#proto/api/volumes.ts';
import { backUp, lastBackupOf } from './backups.ts';
import { type History, NODES, nodeOf } from './history.ts';
import type { Moment, Rewind } from './model.ts';
import { LATE_MS } from './outages.ts';
import { type ColdStart, hasStandby, type Removal, type Snapshot } from './plan.ts';
import { continuesByItself } from './project.ts';

/* Servers and services that return, so that an older copy could pass for the data. */

const OUTDATED = 'volume-outdated';
/** A failover is refused while the lost node may still have its lease. */
const RETRY_MS = 10_000;

/** All disks survive, so nothing may be lost. The data's node boots only after the time for a failover. */
export async function coldStart(history: History, { order }: ColdStart): Promise<void> {
  const { lab, operator, client, note } = history;
  const volume = await history.volume();
  await Promise.all(NODES.map((node) => lab.server(node).powerOff()));
  const goneMs = Date.now();
  for (const node of new Set([...order.map((role) => nodeOf(role, volume)), ...NODES])) {
    if (node === volume.Node && lab.server('m1').isOn && continuesByItself(history.project))
      await operator.sees(() => client.servedMs > goneMs, LATE_MS);
    note(`${node} boots`);
    await lab.server(node).powerOn();
  }
  await operator.untilWhole();
  history.wholeSinceMs = Date.now();
}

/** Nothing writes after the removal, so not even a failover may lose a write. */
export async function removeAndDeploy(history: History, { what, failsOver }: Removal): Promise<void> {
  // Without the service, nothing ties them together, so each needs a failover of its own.
  const volumes = await history.operator.volumes();
  const node = volumes[0]?.Node ?? '';
  await history.operator.run(what === 'stack' ? 'shoal stack rm shop' : 'docker service rm shop_db');
  if (failsOver && node !== 'm1') await failOverUnused(history, node, volumes);
  await history.deploy('none');
}

async function failOverUnused(history: History, node: string, volumes: readonly VolumeView[]): Promise<void> {
  const { lab, operator, client, note } = history;
  const current = async (): Promise<VolumeView[]> =>
    (await operator.allVolumes()).filter(({ Name }) => volumes.some((volume) => volume.Name === Name));
  const isCopied = (volume: VolumeView): boolean =>
    volume.Users.length === 0 && copyMsOf(volume) > client.servedMs;
  await operator.sees(async () => (await current()).every(isCopied), LATE_MS);
  note(`${node}: power-cut`);
  await lab.server(node).powerOff();
  await operator.until('the volumes have failed over', async () => {
    const left = (await current()).filter(({ Node }) => Node === node);
    const lost = left.find(({ State }) => State === 'node down');
    if (lost && (await operator.try(`shoal volume failover ${lost.Name} --yes`)).code !== 0)
      await operator.wait(RETRY_MS);
    return left.length === 0;
  });
  await lab.server(node).powerOn();
  await operator.untilWhole();
  history.wholeSinceMs = Date.now();
}

export async function returnFromSnapshot(history: History, snapshot: Snapshot): Promise<void> {
  const { server: role, way } = snapshot;
  const { lab, operator, client, project, note } = history;
  const volume = await history.volume();
  // Nothing is left that could tell of a snapshot of the only manager with the only copy.
  const isBlind = volume.Node === 'm1' && !hasStandby(project);
  const node = nodeOf(isBlind ? 'other' : role, volume);
  note(`${node}: snapshot; data on ${volume.Node}`);
  await lab.server(node).disk.takeSnapshot();
  const newestOf = await copyAgain(history, snapshot);
  const beganMs = Date.now();
  const { goneMs, wasComplete } = await bootOtherDisk(history, node);
  const isAsked = await waitsForDecision(history, goneMs);
  const servedMs = client.servedMs > goneMs ? Date.now() : undefined;
  const isDecided = isAsked && way === 'next';
  if (isDecided) await followAdvice(history);
  else if (isAsked) await bootOtherDisk(history, node);
  await operator.untilWhole();
  const span = { fromMs: beganMs, untilMs: servedMs ?? Date.now() };
  await history.written();
  const mayGoBack =
    node === volume.Node && (project.isPostgres ? !wasComplete : isDecided || continuesByItself(project));
  const moments = mayGoBack
    ? [newestOf(goneMs), history.model.momentOf({ fromMs: Infinity, untilMs: goneMs })]
    : [];
  const lost = await history.check(moments.map((to): Rewind => ({ ...span, to, rule: 'snapshot' })));
  if (!isDecided) await history.checkReport(lost);
  history.wholeSinceMs = Date.now();
}

/** Has a standby copy or a backup made that is newer than the snapshot. Returns its moment, by the time of the last write. */
async function copyAgain(history: History, { isRecent }: Snapshot): Promise<(untilMs: number) => Moment> {
  await history.written();
  if (history.project.isPostgres) {
    if (!isRecent) await backUp(history);
    await history.untilNoLoss();
    return (untilMs) => history.model.momentOf({ fromMs: 0, untilMs });
  }
  if (!hasStandby(history.project)) {
    await backUp(history);
    return () => lastBackupOf(history);
  }
  const fromMs = Date.now();
  await history.operator.until('the copy is renewed', async () => copyMsOf(await history.volume()) > fromMs);
  await history.written();
  return (untilMs) => history.model.momentOf({ fromMs, untilMs });
}

/** Returns when the server was off, and whether "no loss" was shown then. */
async function bootOtherDisk(
  history: History,
  node: string,
): Promise<{ goneMs: number; wasComplete: boolean }> {
  const { lab, operator, note } = history;
  const server = lab.server(node);
  await server.powerOff();
  const goneMs = Date.now();
  const wasComplete = node !== operator.manager && (await history.saysNoLoss());
  note(`${node} boots from its other disk`);
  server.disk.swapWithSnapshot();
  await server.powerOn();
  await operator.untilManaged();
  return { goneMs, wasComplete };
}

/** Returns false once a whole cluster serves the application. */
async function waitsForDecision(history: History, goneMs: number): Promise<boolean> {
  const { operator, client } = history;
  let isAsked = false;
  await operator.until('the application answers, or status asks for a decision', async () => {
    const wasWhole = await operator.isWhole();
    isAsked = (await history.advice(OUTDATED)).length > 0;
    return isAsked || (wasWhole && client.servedMs > goneMs);
  });
  return isAsked;
}

async function followAdvice(history: History): Promise<void> {
  await history.operator.until('no volume is outdated', async () => {
    const [command] = await history.advice(OUTDATED);
    if (command !== undefined) await history.operator.run(command);
    return command === undefined;
  });
}

function copyMsOf({ Standby }: VolumeView): number {
  return Date.parse(Standby?.At ?? '') || 0;
}
