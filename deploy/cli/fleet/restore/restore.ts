import { callApi } from '#proto/api/client.ts';
import type { RepositoryJson } from '#proto/api/managers.ts';
import { MINUTE_MS } from '#proto/base/duration.ts';
import { messageOf, refused, ShoalError } from '#proto/base/errors.ts';
import { DEFAULT_ACCESS_PORT } from '#proto/types/access/login.ts';
import { PROMOTION, TRIAL_EFFECTS } from '#proto/types/trial.ts';
import { WIREGUARD_PORT } from '#proto/types/wireguard.ts';
import { choosesTrial, type PurposeOpts, printSuspended } from '../../backup/restored.ts';
import { confirm } from '../../confirm.ts';
import { openServers, type Server } from '../../connection/server.ts';
import { parseKeyValues } from '../../context.ts';
import type { EngineClient } from '../../engine-client.ts';
import { errorText } from '../../error-text.ts';
import { awaitNothingMissing } from '../../progress/polling.ts';
import { withProgress } from '../../progress/waiting.ts';
import { configuredTarget } from '../../ssh/ssh.ts';
import { changeNode, removeNode } from '../change-node.ts';
import { type CreateOpts, maybeLabelSwarm } from '../create.ts';
import { openAccess } from '../first-login.ts';
import { withReachableAddresses } from '../nat.ts';
import { Packages } from '../packages.ts';
import {
  agreeOnPlan,
  type Host,
  installHosts,
  joinHosts,
  LISTEN_ADDR,
  readHosts,
  refuseFor,
  resumable,
} from '../setup.ts';
import { findObstacles, type HostPlan, managersAmong, planHosts, type SetupFacts } from '../setup-plan.ts';
import { awaitTunnels } from '../tunnels.ts';
import { restoreVolumes, startServices, unsavedData } from './data.ts';
import {
  inheritedLabels,
  isAddressOfFormer,
  isReplacedBy,
  predecessorsOf,
  type Restoration,
  restorationLines,
  whyNotResumed,
} from './decisions.ts';
import { accessOf, readRecord, type SourceOpts, surveySource, writeRecord } from './source.ts';

export type RestoreOpts = CreateOpts & Omit<SourceOpts, 'trial'> & PurposeOpts;
type DecidedOpts = CreateOpts & SourceOpts;

interface Given {
  readonly servers: readonly Server[];
  readonly packages: Packages;
  readonly access: RepositoryJson;
  readonly opts: DecidedOpts;
}

interface Start {
  /** The host that restores the managers, and has the record. */
  readonly first: Server;
  readonly setup: SetupFacts;
  readonly restoration: Restoration;
  readonly chosen?: string | undefined;
}

const SILENCE_MS_MAX = 5 * MINUTE_MS;

/** `shoal cluster create --restore`. */
export async function restoreCluster(
  repository: string,
  names: readonly string[],
  wish: RestoreOpts,
): Promise<void> {
  const access = accessOf(repository, wish);
  const opts = { ...wish, trial: await choosesTrial(wish) };
  using stack = new DisposableStack();
  const packages = stack.use(new Packages(opts.package));
  const given = { servers: await openServers(names, stack), packages, access, opts };
  const fresh = await readSetup(given);
  const start = (await resume(given, fresh)) ?? (await prepare(given, fresh));
  if (start === undefined) return;
  const { first, setup, restoration } = start;
  console.log(`${restorationLines(restoration, setup.hosts, Date.now()).join('\n')}\n`);
  const ports = {
    tunnelPort: restoration.TunnelPort,
    accessPort: restoration.AccessPort ?? DEFAULT_ACCESS_PORT,
  };
  const hosts = await agreeOnPlan(targetOf(opts), given.servers, { ...setup, ...ports }, opts);
  if (hosts === undefined) return;
  await resumable(async () => {
    await installHosts(hosts, packages);
    if (setup.nodes.length === 0) await restoreManagers(hosts[0] as Host, start, given);
    await maybeLabelSwarm(first.client, opts);
    await replaceNodes(first.client, hosts, restoration);
    if (!restoration.IsDone) await forgetFormerHosts(first, restoration, opts);
    // The login comes before the data, because the remedies for what follows need it.
    const isLoggedIn = await openAccess(
      first.client,
      hosts.filter(({ role }) => role === 'manager').map(({ server }) => server),
      opts,
    );
    await restoreVolumes(first.client, restoration);
    await writeRecord(first, { ...restoration, IsDone: true });
    const unsaved = await unsavedData(first.client);
    await startServices(first.client);
    await printResult(first.client, hosts);
    for (const text of unsaved) console.error(`Warning: ${text}`);
    if (!isLoggedIn)
      throw refused(`this machine has no login, because it reaches no manager at port ${ports.accessPort}`);
  });
}

async function readSetup({
  servers,
  packages: { version, architectures },
  opts,
}: Given): Promise<SetupFacts> {
  const found = {
    ...{
      hosts: await readHosts(servers, opts),
      nodes: [],
      managers: managersAmong(servers.length),
      restores: true,
    },
    ...{ version, architectures, tunnelPort: WIREGUARD_PORT, accessPort: DEFAULT_ACCESS_PORT },
  };
  return await withReachableAddresses(servers, found, parseKeyValues(opts.address));
}

/** Returns the restore that an earlier run has begun; undefined if no host is a manager. */
async function resume({ servers, access, opts }: Given, setup: SetupFacts): Promise<Start | undefined> {
  const objections: string[] = [];
  for (const first of servers.filter((_, at) => setup.hosts[at]?.member?.isManager)) {
    const [restoration, running] = await Promise.all([
      readRecord(first),
      callApi(first.client, 'GET /shoal/raft'),
    ]);
    const objection = whyNotResumed(restoration, running, { ...opts, repository: access.Repository ?? '' });
    if (restoration !== undefined && objection === undefined) {
      const nodes = (await callApi(first.client, 'GET /nodes')).filter(
        ({ ID, Status }) => Status.State === 'ready' || !restoration.Nodes.some((former) => former.ID === ID),
      );
      return { first, restoration, setup: { ...setup, nodes } };
    }
    objections[restoration ? 'unshift' : 'push'](`${first.name}: ${objection}`);
  }
  refuseFor(objections.slice(0, 1));
  return undefined;
}

/** Checks the hosts and the backup. Returns undefined after a dry run that cannot read the repository. */
async function prepare(given: Given, setup: SetupFacts): Promise<Start | undefined> {
  const { servers, access, opts } = given;
  refuseFor(findObstacles(setup));
  const first = servers[0] as Server;
  const canRead =
    setup.hosts[0]?.installed === setup.version &&
    (await first.run('! systemctl -q is-active shoal || command -v restic || true')) !== '';
  if (!canRead && opts.dryRun) {
    await agreeOnPlan(targetOf(opts), servers, setup, opts);
    console.error(`Warning: the repository was not checked: that needs Shoal and restic on ${first.name}`);
    return undefined;
  }
  if (!canRead) await installReader(first, setup, given);
  const source = await surveySource(first, access, opts).catch((error: unknown) => {
    const changed = canRead
      ? 'Nothing was changed.'
      : `Nothing was changed, except that ${first.name} has the packages now.`;
    throw refused(`${first.name}: ${messageOf(error)}\n${changed}`, { cause: error });
  });
  return { first, ...source, setup: canRead ? setup : await readSetup(given) };
}

/** Only a server can read the repository: this machine has no restic, and may not reach the storage. */
async function installReader(server: Server, setup: SetupFacts, { packages, opts }: Given): Promise<void> {
  console.log(
    `To read the repository, ${server.name} needs Shoal ${setup.version} and restic. The plan follows then.`,
  );
  if (!(await confirm(targetOf(opts), 'critical', 'Install them there?', opts)))
    throw new ShoalError('CANCELLED', 'nothing was changed');
  const plan = planHosts(setup)[0] as HostPlan;
  await resumable(() =>
    installHosts([{ ...plan, facts: { ...plan.facts, firewall: '' }, server }], packages),
  );
}

async function restoreManagers(
  { facts: { address } }: Host,
  { first, restoration, chosen }: Start,
  { access, opts }: Given,
): Promise<void> {
  await writeRecord(first, restoration);
  await withProgress(
    'restoring the managers and the images',
    callApi(first.client, 'POST /shoal/managers-backup/restore', {
      query: { AdvertiseAddr: address, ListenAddr: LISTEN_ADDR, Availability: 'pause', Trial: opts.trial },
      body: { ...access, BackupID: chosen },
    }),
  );
}

/** The hosts are paused until all have joined and have their labels. Otherwise the first would get every task. */
async function replaceNodes(
  client: EngineClient,
  hosts: readonly Host[],
  { Nodes, TunnelPort, IsDone }: Restoration,
): Promise<void> {
  const former = IsDone ? [] : Nodes;
  const machines = hosts.map(({ facts }) => facts);
  for (const node of former)
    if (machines.some((host) => isReplacedBy(node, host) && host.member?.nodeId !== node.ID))
      await removeNode(client, node.ID);
  const ids = await joinHosts(hosts, client, IsDone ? 'active' : 'pause');
  await removeSilent(
    client,
    former.map(({ ID }) => ID),
  );
  if (TunnelPort !== undefined) await awaitTunnels(client, ids);
  if (IsDone) return;
  const predecessors = predecessorsOf(machines, former);
  const paused = (await callApi(client, 'GET /nodes'))
    .filter(({ ID, Spec }) => ids.includes(ID) && Spec.Availability === 'pause')
    .map(({ ID }) => ID);
  for (const id of paused)
    await changeNode(client, id, ({ Labels }) => ({
      Labels: { ...inheritedLabels(predecessors[ids.indexOf(id)]), ...Labels },
    }));
  await callApi(client, 'POST /shoal/nodes/activate', { body: { Nodes: paused } });
}

/** A worker that has survived finds a manager at an old address by itself, and stays with its data. */
async function removeSilent(client: EngineClient, ids: readonly string[]): Promise<void> {
  await awaitNothingMissing(
    { activity: 'waiting whether a former node reports', deadlineMs: SILENCE_MS_MAX, see: 'shoal node ls' },
    async (reader) => {
      const silent = (await callApi(reader(client), 'GET /nodes')).filter(
        ({ ID, Status }) => ids.includes(ID) && Status.State !== 'ready',
      );
      for (const { ID } of silent.filter(({ Status }) => Status.State === 'down')) {
        // The removal is refused if the node reports just now.
        const failure = await removeNode(client, ID).then(() => undefined, errorText);
        if (failure !== undefined) return [failure];
      }
      return silent.map(({ ID }) => `the former node ${ID} is neither ready nor down: see "shoal node ls"`);
    },
  );
}

/** Clients try each host of the port for users. Those of a trial must never end up at the original. */
async function forgetFormerHosts(
  { client, target }: Server,
  restoration: Restoration,
  { trial }: DecidedOpts,
): Promise<void> {
  const { Hosts: before = [] } = await callApi(client, 'GET /shoal/access/port');
  const kept = trial ? [] : before.filter((host) => !isAddressOfFormer(host, restoration));
  if (kept.length === before.length) return;
  // An empty list would change nothing.
  const Hosts = kept.length > 0 ? kept : [configuredTarget(target).host];
  await callApi(client, 'POST /shoal/access/port/enable', {
    body: { Hosts, ...(trial && { Source: 'authority' }) },
  });
}

async function printResult(client: EngineClient, hosts: readonly Host[]): Promise<void> {
  const { AutoLock, Trial } = await callApi(client, 'GET /shoal/raft');
  console.log(
    `\nThe cluster is restored, and its services run on ${hosts.map(({ facts }) => facts.hostname).join(', ')}.`,
  );
  console.log(
    Trial
      ? `It is a trial: ${TRIAL_EFFECTS}.\n${PROMOTION}.`
      : 'If the addresses are new, point DNS and load balancers at them. Then run "shoal backup now".',
  );
  await printSuspended(client);
  if (AutoLock)
    console.log('Autolock is on: save the output of "docker swarm unlock-key" before a manager restarts.');
}

function targetOf({ name, trial }: DecidedOpts): string {
  return `Restored cluster${name ? ` ${name}` : ''}${trial ? ' (trial)' : ''}`;
}
