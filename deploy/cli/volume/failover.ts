import type { StartedView, VolumeView } from '#proto/api/volumes.ts';
import { ShoalError } from '#proto/base/errors.ts';
import { lostWritesText } from '#proto/text/losses.ts';
import { isLost } from '#proto/text/volumes.ts';
import { confirm } from '../confirm.ts';
import { ageOf, dataText } from '../volume-text.ts';
import { followOperation } from './follow.ts';
import { type ForceOpts, followToEnd } from './operations.ts';
import { type Client, readVolume, requestOperation } from './requests.ts';
import { mapSuccesses, readLostVolumes, restoreLost } from './restore.ts';
import { followTasks } from './tasks.ts';

export interface FailoverOpts extends ForceOpts {
  readonly yes: boolean;
  readonly detach: boolean;
  readonly accept?: readonly string[];
}

export async function failOver(client: Client, name: string, opts: FailoverOpts): Promise<void> {
  const volume = await readVolume(client, name);
  const question = `Replace ${dataText(volume)} by it?`;
  const isReplaced = isLost(volume) || volume.State === 'outdated';
  if (isReplaced && announceCopy(volume) && !(await confirm(client, 'data', question, opts)))
    throw new ShoalError('CANCELLED', `volume ${name} has not failed over`);
  await followToEnd(client, 'failover', await request(client, name, opts), {
    ...opts,
    resultOf: failedOverText,
  });
}

/** Continues every lost volume from its newest copy: a standby copy, or else a backup. */
export async function failOverLost(client: Client, opts: FailoverOpts): Promise<void> {
  const lost = await readLostVolumes(client);
  const copied = lost.filter(({ Recovery }) => Recovery === 'failover');
  for (const volume of copied) announceCopy(volume);
  if (
    copied.length > 0 &&
    !(await confirm(client, 'data', 'Replace the data of these volumes by these copies?', opts))
  )
    throw new ShoalError('CANCELLED', 'no volume has failed over');
  const begun: StartedView[] = [];
  await mapSuccesses(copied, async ({ Name }) => {
    if (!begun.some(({ Together }) => Together.includes(Name))) begun.push(await request(client, Name, opts));
  });
  const all = begun.flatMap((started) =>
    [started.Volume, ...started.Together].map((Volume) => ({ ...started, Volume })),
  );
  const continued = await mapSuccesses(all, (started) => followOperation(client, 'failover', started));
  for (const volume of continued) console.log(failedOverText(volume));
  if (copied.length < lost.length || lost.length === 0)
    await restoreLost(
      client,
      opts,
      copied.map(({ Name }) => Name),
    );
  await followTasks(client, continued);
}

/** Returns false if there is no copy; the managers then name the other ways out. */
function announceCopy({ Name, State, Standby }: VolumeView): boolean {
  if (Standby?.At === undefined) return false;
  const state = Standby.NoLoss
    ? 'has every confirmed transaction'
    : `is ${ageOf(Standby.LossSince ?? Standby.At, Date.now())} old`;
  console.log(`The standby copy of volume ${Name} on ${Standby.Node} ${state}.`);
  if (!Standby.Automatic && State !== 'outdated')
    console.error(
      'WARNING: if the lost node is only unreachable, its task runs on until the node reaches a manager.',
    );
  return true;
}

function request(client: Client, name: string, { force, accept }: FailoverOpts): Promise<StartedView> {
  return requestOperation(client, 'failover', name, {
    force: force ? '1' : undefined,
    accept: accept?.join(),
  });
}

function failedOverText({ Name, Node, Losses }: VolumeView): string {
  const loss = Losses?.at(-1);
  return `Volume ${Name} continues on ${Node}.${loss ? `\nIt may lack ${lostWritesText(loss)}: see "shoal status".` : ''}`;
}
