import { ApiError, callApi, type Prepared, prepared } from '#proto/api/client.ts';
import type { RestorePlan, RestoreWish } from '#proto/api/restores.ts';
import type { StartedView, VolumeView } from '#proto/api/volumes.ts';
import { MINUTE_MS } from '#proto/base/duration.ts';
import { refused, ShoalError } from '#proto/base/errors.ts';
import { isLost } from '#proto/text/volumes.ts';
import { printPlanHeading } from '../cluster-name.ts';
import { type AcceptOpts, askAboutDangers, confirm, mayAsk } from '../confirm.ts';
import { errorText } from '../error-text.ts';
import { readVolumes } from '../progress/volume-status.ts';
import { waitUntil } from '../progress/wait.ts';
import { followOperation, waitForEnd } from './follow.ts';
import type { Client } from './requests.ts';
import { showPlan } from './restore-plan.ts';
import { followTasks } from './tasks.ts';

const KNOWN_MS_MAX = 5 * MINUTE_MS;

export interface RestoreOpts extends AcceptOpts {
  readonly backup?: string;
  /** In RFC 3339. */
  readonly at?: string;
  readonly node?: string;
  readonly as?: string;
  readonly alone?: boolean;
  readonly undo?: boolean;
  readonly fromAside?: boolean;
  readonly loss?: number;
  readonly dryRun?: boolean;
  readonly yes: boolean;
  readonly detach: boolean;
}

type Subject = Pick<RestoreWish, 'Stack' | 'Volumes'>;

/** Restores a stack or volumes. The request names the backups that were shown, even if newer ones are written meanwhile. */
export async function restore(client: Client, subject: Subject, given: RestoreOpts): Promise<void> {
  await printPlanHeading(client, subject.Stack);
  const plan = await showPlan(client, wishOf(subject, given), given);
  const opts = await withAnswers(client, [plan], given);
  if (opts.dryRun) return await tryOut(client, plan, opts);
  const replaced =
    opts.as === undefined ? plan.Volumes.filter(({ Node }) => Node).map(({ Name }) => Name) : [];
  const danger = subject.Stack === undefined ? 'data' : 'critical';
  if (
    replaced.length > 0 &&
    !(await confirm(client, danger, `Replace the data of ${replaced.join(', ')}?`, opts))
  )
    throw new ShoalError('CANCELLED', 'no volume was restored');
  const undo = await undoAdviceOf(client, subject, replaced, opts);
  const started = await begin(client, plan, opts);
  if (opts.detach) return console.log([started.Volume, ...started.Together].join('\n'));
  await followTasks(client, await followRestore(client, started, undo));
}

/** At a terminal, asks about the dangers of these plans. The managers refuse a restore with one that is not accepted. */
async function withAnswers(
  client: Client,
  plans: readonly RestorePlan[],
  opts: RestoreOpts,
): Promise<RestoreOpts> {
  if (opts.as !== undefined || opts.dryRun || !mayAsk(opts)) return opts;
  const accept = [...(opts.accept ?? [])];
  for (const { Accept, Message } of plans.flatMap(({ Dangers = [] }) => Dangers)) {
    if (accept.includes(Accept)) continue;
    console.error(`DANGER (${Accept}): ${Message}`);
    if (!(await askAboutDangers(client, [Accept], opts)))
      throw new ShoalError('CANCELLED', 'no volume was restored');
    accept.push(Accept);
  }
  return { ...opts, accept };
}

/** The undo of a dump that is not loaded cannot be undone, because those files are nothing to go back to. */
async function undoAdviceOf(
  client: Client,
  { Stack }: Subject,
  replaced: readonly string[],
  { undo }: RestoreOpts,
): Promise<string | undefined> {
  if (replaced.length === 0) return undefined;
  const undone = undo ? await readVolumes(client) : [];
  if (undone.some(({ Name, NotLoaded }) => NotLoaded && replaced.includes(Name))) return undefined;
  const command = Stack === undefined ? `volume restore ${replaced[0]}` : `backup restore ${Stack}`;
  return `To undo:   shoal ${command} --undo`;
}

/**
 * Restores the newest backup of every lost volume, and continues after a failure. One pause after the other, so that the leader
 * can put volumes that share a task on one node. Such a task starts only after the last of them.
 */
export async function restoreLost(
  client: Client,
  given: RestoreOpts,
  except: readonly string[] = [],
): Promise<void> {
  const volumes = (await readLostVolumes(client)).filter(({ Name }) => !except.includes(Name));
  const lost = volumes.map(({ Name }) => Name);
  if (lost.length === 0) return console.log('No volume is lost.');
  await printPlanHeading(client);
  const plans = await planLost(client, lost, given);
  const opts = await withAnswers(client, plans, given);
  if (opts.dryRun) return void (await mapSuccesses(plans, (plan) => tryOut(client, plan, opts)));
  if (
    plans.length > 0 &&
    !(await confirm(client, 'data', 'Replace the data of these volumes by these backups?', opts))
  )
    throw new ShoalError('CANCELLED', 'no volume was restored');
  const operations = await mapSuccesses(plans, async (plan) => {
    const started = await begin(client, plan, opts);
    // The task that loads a dump may need a volume that comes later.
    await waitForEnd(client, started, 'load');
    return started;
  });
  const restored = (await mapSuccesses(operations, (started) => followRestore(client, started))).flat();
  await mapSuccesses(restored, (volume) => followTasks(client, [volume]));
  const left = volumes.filter((volume) => !restored.some(({ Name }) => Name === volume.Name));
  // The message of a lost volume names all ways to continue.
  if (left.length > 0)
    throw refused(
      left
        .map(({ Name, Message, State }) => `volume ${Name} is not restored: ${Message ?? State}`)
        .join('\n'),
    );
}

async function planLost(client: Client, lost: readonly string[], opts: RestoreOpts): Promise<RestorePlan[]> {
  const plans: RestorePlan[] = [];
  await mapSuccesses(lost, async (name) => {
    if (plans.some(({ Volumes }) => Volumes.some(({ Name }) => Name === name))) return;
    const wish = { ...wishOf({ Volumes: [name] }, opts), ...(opts.at === undefined && { WholeLog: true }) };
    const plan = await showPlan(client, wish, { isLost: true }).catch((error: unknown) => {
      throw refused(`volume ${name}: ${error instanceof ApiError ? error.message : errorText(error)}`);
    });
    const intact = plan.Volumes.find(({ Name }) => !lost.includes(Name));
    if (intact === undefined) return void plans.push(plan);
    throw refused(
      `volume ${name} was saved with ${intact.Name}, which is not lost: restore both with "shoal volume restore ${name}", or add --alone`,
    );
  });
  // The members of a database with the newest backups must start first.
  const timeOf = ({ Volumes }: RestorePlan): number => Date.parse(Volumes[0]?.At ?? '');
  return plans.sort((a, b) => timeOf(b) - timeOf(a));
}

function wishOf(
  subject: Subject,
  { at, backup, alone, as, undo, fromAside, loss }: RestoreOpts,
): RestoreWish {
  return {
    ...subject,
    ...(at !== undefined && { At: at }),
    ...(backup !== undefined && { BackupID: backup }),
    ...((alone || (as !== undefined && !fromAside)) && { Alone: true }),
    ...(undo && { Undo: true }),
    ...(fromAside && { FromAside: true }),
    ...(loss !== undefined && { LossID: loss }),
  };
}

function begin(client: Client, plan: RestorePlan, opts: RestoreOpts): Promise<StartedView> {
  const { method, path, body } = requestFor(plan, opts);
  return client.call(method, path, { body }) as Promise<StartedView>;
}

/** Throws what `begin` would throw. The manager tries the request on a copy of its state. */
async function tryOut(client: Client, plan: RestorePlan, opts: RestoreOpts): Promise<void> {
  const { method, path, body } = requestFor(plan, opts);
  const Requests = [{ Method: method, Path: path, Body: JSON.stringify(body) }];
  await callApi(client, 'POST /shoal/plan', { body: { Requests, RepliesOnly: true } });
}

/** Managers of all releases have the route for one backup. */
function requestFor({ Volumes }: RestorePlan, { node, as, ...opts }: RestoreOpts): Prepared<StartedView> {
  const accept = opts.accept?.join() || undefined;
  const [only, second] = Volumes;
  if (only?.BackupID !== undefined && only.Replay === undefined && second === undefined)
    return prepared('POST /shoal/volumes/{name}/restore', {
      name: only.Name,
      query: { backup: only.BackupID, node, as, alone: '1', accept },
    });
  const sources = Volumes.map(({ Name, BackupID, AsidePath, LossID, Replay }, at) => ({
    Name,
    ...(Replay && { Replay }),
    ...(BackupID && { BackupID }),
    ...(AsidePath && { AsidePath }),
    ...(LossID && { LossID }),
    ...(as !== undefined && { As: at === 0 ? as : `${as}-${Name}` }),
  }));
  return prepared('POST /shoal/restores', {
    query: { accept },
    body: { Volumes: sources, ...(node !== undefined && { Node: node }) },
  });
}

/** Returns the volumes when all are restored. Their dumps are loaded side by side. */
async function followRestore(
  client: Client,
  started: StartedView,
  undoAdvice?: string,
): Promise<VolumeView[]> {
  const names = [started.Volume, ...started.Together];
  const volumes: VolumeView[] = [];
  for (const [at, Volume] of names.entries()) {
    const volume = await followOperation(client, 'restore', {
      ...started,
      Volume,
      Together: names.slice(at + 1),
    });
    // Until the data is replaced, that command would undo an earlier restore.
    if (at === 0 && undoAdvice) console.log(undoAdvice);
    console.log(restoredText(volume));
    volumes.push(volume);
  }
  return volumes;
}

/** Waits for nodes of unknown state: after a restore of the managers, the old nodes count as down only when they have missed their heartbeats. */
export async function readLostVolumes(client: Client): Promise<VolumeView[]> {
  const atDeadline = (): never => {
    throw refused('some nodes with volumes are neither ready nor down: see "shoal node ls", and try again');
  };
  return await waitUntil(
    { see: 'shoal node ls', deadlineMs: KNOWN_MS_MAX, atDeadline },
    async ({ reader }) => {
      const [nodes, volumes] = await Promise.all([
        callApi(reader(client), 'GET /nodes'),
        readVolumes(reader(client)),
      ]);
      const unknown = nodes.filter(
        ({ ID, Status }) =>
          !['ready', 'down'].includes(Status.State) && volumes.some(({ NodeID }) => NodeID === ID),
      );
      if (unknown.length === 0) return { result: volumes.filter(isLost) };
      const names = unknown.map(({ Description }) => Description.Hostname).join(', ');
      return { waiting: [`waiting until ${names} is ready or down`] };
    },
  );
}

/** Returns the results of the items for which `work` succeeds. A failure is printed, and sets the exit code. */
export async function mapSuccesses<T, R>(items: readonly T[], work: (item: T) => Promise<R>): Promise<R[]> {
  const results: R[] = [];
  for (const item of items) {
    try {
      results.push(await work(item));
    } catch (error) {
      console.error(errorText(error));
      process.exitCode = 1;
    }
  }
  return results;
}

function restoredText({ Name, Node, Generation = 1, NotLoaded }: VolumeView): string {
  const replaced =
    Generation > 1 ? ' If a node has the replaced files, it sets them aside: see "shoal volume ls".' : '';
  return `Volume ${Name} is restored on ${Node}${NotLoaded ? `; ${NotLoaded}` : ''}.${replaced}`;
}
