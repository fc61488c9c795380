import { callApi } from '#proto/api/client.ts';
import { decodeBody } from '#proto/api/specs/fields.ts';
import { serviceSpec } from '#proto/api/specs/service-spec.ts';
import { MINUTE_MS } from '#proto/base/duration.ts';
import { refused } from '#proto/base/errors.ts';
import { isLost } from '#proto/text/volumes.ts';
import { settingsOf } from '#proto/types/settings/read.ts';
import { hostFoldersOf, hostFoldersText, tiedNodeOf } from '#proto/types/volumes/host-folders.ts';
import type { EngineClient } from '../../engine-client.ts';
import { awaitNothingMissing } from '../../progress/polling.ts';
import { readVolumes } from '../../progress/volume-status.ts';
import { waitForEnd } from '../../volume/follow.ts';
import { restoreLost } from '../../volume/restore.ts';
import { awaitRunning, lastingServices } from '../running.ts';
import { isAbandoned, type Restoration, whyNotBack } from './decisions.ts';

const SPREAD_MS_MAX = 20 * MINUTE_MS;

/** Restores the volumes of the former nodes, also after a killed client has begun that. Throws unless all data is back. */
export async function restoreVolumes(client: EngineClient, restoration: Restoration): Promise<void> {
  // The task that loads a dump may need a volume whose restore has not begun.
  await awaitRestores(client, 'load');
  const [volumes, nodes] = await Promise.all([readVolumes(client), callApi(client, 'GET /nodes')]);
  const abandoned = volumes.filter((volume) => isAbandoned(volume, restoration)).map(({ Name }) => Name);
  // A node of the new cluster that is down has newer data than the backup.
  const placed = volumes
    .filter(({ NodeID }) => nodes.some(({ ID }) => ID === NodeID))
    .map(({ Name }) => Name);
  for (const name of abandoned)
    console.error(
      `Warning: volume ${name}, which no service uses, had no backup: "shoal volume rm --force ${name}" forgets it`,
    );
  if (!restoration.IsDone && volumes.some(isLost))
    await restoreLost(client, { yes: true, detach: false }, [...abandoned, ...placed]);
  await awaitRestores(client);
  const faults = (await readVolumes(client))
    .filter(({ Name }) => !abandoned.includes(Name))
    .flatMap((volume) => whyNotBack(volume) ?? []);
  if (faults.length > 0) throw refused(faults.join('\n'));
  // A first task that has failed sets it. `startServices` judges the services anew.
  process.exitCode = undefined;
}

async function awaitRestores(client: EngineClient, orPhase?: 'load'): Promise<void> {
  for (const { Name, Operation } of await readVolumes(client))
    if (Operation?.Kind === 'restore')
      await waitForEnd(client, { Volume: Name, OperationID: Operation.ID, Together: [] }, orPhase);
}

/** Returns the data that backups never have. Throws for services that wait for the folder of a former node. */
export async function unsavedData(client: EngineClient): Promise<string[]> {
  const [volumes, services, nodes] = await Promise.all([
    readVolumes(client),
    callApi(client, 'GET /services'),
    callApi(client, 'GET /nodes'),
  ]);
  const unsaved = volumes
    .filter(({ Followed, Users }) => !Followed && Users.length > 0)
    .map(({ Name }) => `volume ${Name} is not restored: each node has its own, without backups`);
  const faults: string[] = [];
  for (const spec of services.map(({ Spec }) => decodeBody(serviceSpec, Spec))) {
    const tied = tiedNodeOf(spec);
    const text = `the ${hostFoldersText(spec)} of service ${spec.name} is in no backup`;
    if (tied !== undefined && !nodes.some(({ ID }) => ID === tied))
      faults.push(`${text}: put its files on a node, and deploy with a constraint for that node`);
    else if (hostFoldersOf(spec).some(({ writes }) => writes)) unsaved.push(text);
  }
  if (faults.length > 0) throw refused([...faults, ...unsaved].join('\n'));
  return unsaved;
}

/** Waits until all services run, and spreads their replicas: a host may have joined after they had started. */
export async function startServices(client: EngineClient): Promise<void> {
  await awaitRunning(client, await lastingServices(client));
  const spread = (await lastingServices(client)).filter(
    ({ Spec, UpdateStatus }) =>
      (Spec.Mode.Replicated?.Replicas ?? 0) > 1 &&
      (UpdateStatus?.State.endsWith('completed') ?? true) &&
      settingsOf(decodeBody(serviceSpec, Spec)).strategy !== 'binpack',
  );
  for (const { ID: id } of spread) await callApi(client, 'POST /shoal/services/{id}/rebalance', { id });
  for (const { ID: id, Spec } of spread)
    await awaitNothingMissing(
      {
        activity: `spreading the tasks of ${Spec.Name}`,
        deadlineMs: SPREAD_MS_MAX,
        see: `shoal service explain ${Spec.Name}`,
      },
      async (reader) => {
        const { Rebalancing } = await callApi(reader(client), 'GET /shoal/services/{id}/explain', { id });
        return Rebalancing
          ? [`service ${Spec.Name} is not spread yet: see "shoal service explain ${Spec.Name}"`]
          : [];
      },
    );
}
