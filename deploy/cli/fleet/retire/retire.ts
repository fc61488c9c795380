import { callApi, type Transport } from '#proto/api/client.ts';
import type { NodeJson } from '#proto/api/docker.ts';
import type { RemainderView } from '#proto/api/fleet.ts';
import type { PlanView } from '#proto/api/plans.ts';
import { MINUTE_MS } from '#proto/base/duration.ts';
import { messageOf, refused, ShoalError } from '#proto/base/errors.ts';
import { planLines } from '#proto/text/plans/plan-lines.ts';
import { DRAIN_LABELS } from '#proto/types/drain.ts';
import { NODE_SETTINGS } from '#proto/types/settings/table.ts';
import { printPlanHeading } from '../../cluster-name.ts';
import { confirm } from '../../confirm.ts';
import { Server } from '../../connection/server.ts';
import { clientAt } from '../../context.ts';
import { awaitLeftDns } from '../../dns/departure.ts';
import { followDrain, volumesOn } from '../../drain.ts';
import type { EngineClient } from '../../engine-client.ts';
import { errorText } from '../../error-text.ts';
import { awaitNothingMissing } from '../../progress/polling.ts';
import { patient } from '../../progress/retry.ts';
import { readVolumes } from '../../progress/volume-status.ts';
import { withProgress } from '../../progress/waiting.ts';
import { changeNode, removeNode } from '../change-node.ts';
import { readHostFacts } from '../host-facts.ts';
import { awaitRunning, hasAllTasks, lastingServices } from '../running.ts';
import { refuseFor, resumable } from '../setup.ts';
import { dataFaults, deadNodeText, nameOf, placementFaults, quorumFaults, warningsOf } from './decisions.ts';
import { isBeingUninstalled, readOnlyCopies, uninstall } from './host.ts';
import { stayingManager } from './other-manager.ts';

export interface RetireOpts {
  readonly ssh?: string;
  readonly discard: readonly string[];
  readonly dryRun: boolean;
  readonly yes: boolean;
}

interface Retiring {
  /** A manager that stays. */
  readonly client: EngineClient;
  readonly node: NodeJson;
  readonly server: Server;
  readonly opts: RetireOpts;
}

const MOVE_MS_MAX = 20 * MINUTE_MS;
const DEMOTION_MS_MAX = 2 * MINUTE_MS;
/** After a move or an election, nodes need a moment to report their folders. */
const REPORT_MS_MAX = 20_000;
const ENDED = ['complete', 'shutdown', 'failed', 'rejected', 'remove', 'orphaned'];

/** `shoal node retire`. The node is removed last, because it tells a second run how to reach its server. */
export async function retireNode(address: string, name: string, opts: RetireOpts): Promise<void> {
  using stack = new DisposableStack();
  const given = patient(clientAt(address), REPORT_MS_MAX);
  const node = await callApi(given, 'GET /nodes/{id}', { id: name });
  const nodes = await callApi(given, 'GET /nodes');
  refuseFor(quorumFaults(node, nodes));
  const server = stack.use(await reach(node, opts));
  const { client, handOver } = await stayingManager(address, node, nodes, stack);
  const retiring = { client, node, server, opts };
  const isEmpty = await withProgress(`checking ${server.name}`, isBeingUninstalled(server, node.ID));
  await printPlanHeading(client);
  if (isEmpty)
    console.log(
      `An earlier run has emptied ${nameOf(node)}. It remains to uninstall Shoal and remove the node.`,
    );
  else await checkAndShowPlan(retiring, nodes);
  if (opts.dryRun) return;
  if (!(await confirm(client, 'critical', `Retire ${nameOf(node)}?`, opts)))
    throw new ShoalError('CANCELLED', 'nothing was changed');
  handOver?.();
  await resumable(async () => {
    if (!isEmpty) await empty(retiring);
    await withProgress(`uninstalling Shoal on ${server.name}`, uninstall(server, node.ID));
    await removeNode(client, node.ID);
  });
  console.log(
    `${nameOf(node)} is retired: it is no node any more, and ${server.name} has neither Shoal nor its data. The files of bind mounts are still there.`,
  );
  await warnOfStandbys(retiring, nodes.length - 1);
}

async function reach(
  node: NodeJson,
  { ssh = node.Spec.Labels?.[NODE_SETTINGS.sshAddress.label] }: RetireOpts,
): Promise<Server> {
  const failure = (text: string): ShoalError =>
    refused(
      node.Status.State === 'down' ? deadNodeText(node) : `${text}\nName its server with --ssh USER@HOST.`,
    );
  if (ssh === undefined) throw failure(`it is not known how to reach ${nameOf(node)} by SSH.`);
  return await Server.open(ssh).catch((error: unknown) => {
    throw failure(`${ssh}: ${messageOf(error)}`);
  });
}

async function checkServer({ client, node, server }: Retiring): Promise<void> {
  if (node.Status.State === 'down') throw refused(deadNodeText(node));
  await awaitNothingMissing(
    { activity: `checking ${nameOf(node)}`, deadlineMs: MINUTE_MS, see: 'shoal node ls' },
    async (reader) => {
      const now = await callApi(reader(client), 'GET /nodes/{id}', { id: node.ID });
      return now.Status.State === 'ready' ? [] : [deadNodeText(now)];
    },
  );
  const { member, installed } = await readHostFacts(server);
  if (member?.nodeId !== node.ID)
    refuseFor([`${server.name} is not the server of node ${nameOf(node)}: name that with --ssh USER@HOST`]);
  if (installed === '')
    refuseFor([
      `${server.name} has Shoal without the Debian package: drain, demote and remove the node, and uninstall it by hand`,
    ]);
}

async function checkAndShowPlan(retiring: Retiring, nodes: readonly NodeJson[]): Promise<void> {
  const { client, node, server, opts } = retiring;
  await checkServer(retiring);
  const copies = await withProgress('looking for data', readOnlyCopies(client, server, node));
  const drain = await forecastDrain(retiring);
  // Moves may be in progress on a drained node. Its volumes are judged when they have ended.
  const isDrained = node.Spec.Availability === 'drain' && !opts.dryRun;
  const followed = (await readVolumes(client)).filter(
    ({ Followed, CannotMove }) => isDrained && Followed && !CannotMove,
  );
  const judged = copies.filter(
    ({ volume, key }) => !followed.some(({ Name }) => Name === (volume ?? key?.replace(/\.aside-\d+$/, ''))),
  );
  const faults = [...dataFaults(judged, opts.discard, drain), ...placementFaults(node, drain)];
  refuseFor(faults.map((fault) => `${nameOf(node)}: ${fault}`));
  const isInDns = (await callApi(patient(client), 'GET /shoal/dns')).Nodes.some(({ ID }) => ID === node.ID);
  const steps = [
    ['drain it', ...planLines(drain)].join('\n    '),
    ...(isInDns ? ['remove its address from DNS, and wait for the TTL'] : []),
    ...(node.Spec.Role === 'manager' ? ['demote it'] : []),
    ...copies.filter(({ key }) => key && opts.discard.includes(key)).map(({ text }) => `GIVE UP: ${text}`),
    `uninstall Shoal on ${server.name}, and delete its containers, volumes, images, logs and keys there`,
    'remove the node',
  ];
  console.log(`To retire ${nameOf(node)}:\n${steps.map((step) => `- ${step}`).join('\n')}`);
  console.log(
    `\nIf ${isInDns ? 'a DNS record that Shoal does not keep' : 'DNS'} names its address, remove that first. A load balancer notices by its health check.\n`,
  );
  for (const line of warningsOf(node, nodes, drain)) console.error(`Warning: ${line}`);
}

function drained({ Labels }: NodeJson['Spec']): Partial<NodeJson['Spec']> {
  return { Availability: 'drain', Labels: { ...Labels, ...DRAIN_LABELS } };
}

async function forecastDrain({ client, node: { ID, Spec, Version } }: Retiring): Promise<PlanView> {
  const Body = JSON.stringify({ ...Spec, ...drained(Spec) });
  const Requests = [{ Method: 'POST', Path: `/nodes/${ID}/update?version=${Version.Index}`, Body }];
  return (await callApi(client, 'POST /shoal/plan', { body: { Requests } })) as PlanView;
}

/** Returns when the cluster needs nothing of the node any more. */
async function empty(retiring: Retiring): Promise<void> {
  try {
    await drain(retiring);
    await leaveDns(retiring);
    await demote(retiring);
    await checkNothingIsLeft(retiring);
  } catch (error) {
    const { Spec, ID } = retiring.node;
    const undo = `shoal node update --availability active --role ${Spec.Role} ${ID}`;
    throw refused(`${errorText(error)}\nThe server still has Shoal and its data. To keep the node: ${undo}`, {
      cause: error,
    });
  }
}

async function drain({ client, node, opts }: Retiring): Promise<void> {
  const listTasks = (manager: Transport) =>
    callApi(manager, 'GET /tasks', { query: { filters: { node: [node.ID] } } });
  const [volumes, tasks, services] = await Promise.all([
    volumesOn(client, node.ID),
    listTasks(patient(client)),
    lastingServices(client),
  ]);
  // A service that failed before the drain is no reason to keep the node.
  const moving = services.filter(
    (service) =>
      tasks.some(({ ServiceID }) => ServiceID === service.ID) &&
      (hasAllTasks(service) || node.Spec.Availability === 'drain'),
  );
  await changeNode(client, node.ID, drained);
  // The files of bind mounts are judged on the server.
  const mayStay = ({ Kind, Name }: RemainderView): boolean =>
    Kind === 'bind-mount' || (Kind === 'volume' && opts.discard.includes(Name));
  await followDrain(client, { id: node.ID, name: nameOf(node), volumes, mayStay });
  await awaitNothingMissing(
    {
      activity: 'waiting until its tasks have moved',
      deadlineMs: MOVE_MS_MAX,
      see: `shoal node ps ${node.ID}`,
      requestMs: MINUTE_MS,
    },
    async (reader) => {
      const left = (await listTasks(reader(client))).filter(({ Status }) => !ENDED.includes(Status.State));
      return left.map(
        ({ ID, ServiceID }) => `task ${ID} is still there: see "shoal service explain ${ServiceID}"`,
      );
    },
  );
  await awaitRunning(client, moving);
  await awaitNothingMissing(
    {
      activity: 'waiting until other nodes have its images',
      deadlineMs: MOVE_MS_MAX,
      see: 'shoal status',
      requestMs: MINUTE_MS,
    },
    (reader) => imageFaults(reader(client), node),
  );
}

async function leaveDns({ client, node }: Retiring): Promise<void> {
  const names = await awaitLeftDns(client, node.ID);
  if (names.length > 0)
    throw refused(
      `the address of ${nameOf(node)} stays in DNS for ${names.join(', ')}: see "shoal dns status". Give Shoal those records with "shoal dns enable", or add an ingress node if no other is listed`,
    );
}

async function imageFaults(client: Transport, { ID: id }: NodeJson): Promise<string[]> {
  const { OnlyHere } = await callApi(client, 'GET /shoal/nodes/{id}/images', { id });
  return OnlyHere.map(
    (image) => `no other node keeps the image ${image}: see "shoal status" and the leader's log`,
  );
}

/** The leader checks the quorum once more, and hands its leadership over if it is the one to go. */
async function demote({ client, node }: Retiring): Promise<void> {
  await changeNode(client, node.ID, () => ({ Role: 'worker' }));
  await awaitNothingMissing(
    {
      activity: 'waiting until the managers do without it',
      deadlineMs: DEMOTION_MS_MAX,
      see: 'shoal cluster status',
    },
    async (reader) => {
      const { Members, Stale } = await callApi(reader(client), 'GET /shoal/raft');
      const isMember = Stale || Members.some(({ NodeID }) => NodeID === node.ID);
      return isMember ? [`${nameOf(node)} is still a manager: see "shoal cluster status"`] : [];
    },
  );
}

async function checkNothingIsLeft({ client, node, server, opts }: Retiring): Promise<void> {
  await awaitNothingMissing(
    {
      activity: 'looking for data once more',
      deadlineMs: REPORT_MS_MAX,
      see: 'shoal volume ls',
      requestMs: MINUTE_MS,
    },
    async (reader) => {
      const faults = [
        ...(await imageFaults(reader(client), node)),
        ...dataFaults(await readOnlyCopies(reader(client), server, node), opts.discard),
      ];
      const { Spec } = await callApi(reader(client), 'GET /nodes/{id}', { id: node.ID });
      if (Spec.Availability !== 'drain' || Spec.Role !== 'worker')
        faults.push('it was activated or promoted meanwhile');
      return faults.map((fault) => `${nameOf(node)}: ${fault}`);
    },
  );
}

/** The volume's own error is of no use here: it dates from when the node was still in the cluster. */
async function warnOfStandbys({ client, node }: Retiring, nodesLeft: number): Promise<void> {
  const next =
    nodesLeft < 2
      ? '"shoal node add HOST" gives it a node'
      : '"shoal volume ls" shows when the next one is complete';
  for (const { Name, Standby } of await readVolumes(patient(client)))
    if (Standby && (Standby.Node ?? node.ID) === node.ID)
      console.error(`Warning: volume ${Name} has no standby copy now: ${next}`);
}
