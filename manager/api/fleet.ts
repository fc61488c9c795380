import type { DrainView, RebootJson, RebootPlanView, RebootsView, WireguardView } from '#proto/api/fleet.ts';
import { implement } from '#proto/api/routes.ts';
import {
  booleanField,
  decodeBody,
  givenIntegerField,
  listField,
  objectField,
  textField,
} from '#proto/api/specs/fields.ts';
import type { Clock } from '#proto/base/clock.ts';
import { invalid, refused } from '#proto/base/errors.ts';
import type { Route } from '#proto/http/router.ts';
import { emptyReply, json } from '#proto/http/types.ts';
import type { Node } from '#proto/types/objects.ts';
import { isRebooting } from '#proto/types/reboot.ts';
import { findNode } from '../control/lookup.ts';
import { countedUsage } from '../leader/usage-counters.ts';
import { drainStateOf, remaindersOf } from '../orchestrator/nodes/drain.ts';
import { type Rebooting, rebootQueue, whyRebootWaits } from '../orchestrator/nodes/reboot.ts';
import { partition, servicesOn } from '../orchestrator/nodes/reboot-waits.ts';
import { isSwitching, whyNotReady } from '../orchestrator/nodes/wireguard.ts';
import type { ServiceState } from '../orchestrator/service-state.ts';
import { updateOrderOf } from '../orchestrator/service-state.ts';
import { nodeNameOf } from '../orchestrator/slots.ts';
import { isUp } from '../orchestrator/update-progress.ts';
import type { StoreView } from '../store/view.ts';
import type { Handlers } from './handlers.ts';

const wireguardBody = objectField<{ port?: number }, { Port?: number }>({
  port: ['Port', givenIntegerField],
});

const nodesBody = objectField<{ nodes?: readonly string[] }, { Nodes?: readonly string[] }>({
  nodes: ['Nodes', listField(textField)],
});

interface RebootRequest {
  readonly nodes?: readonly string[];
  readonly needed?: boolean;
  readonly force?: boolean;
  readonly dryRun?: boolean;
}

const rebootBody = objectField<RebootRequest, RebootJson>({
  nodes: ['Nodes', listField(textField)],
  needed: ['Needed', booleanField],
  force: ['Force', booleanField],
  dryRun: ['DryRun', booleanField],
});

/** Returns the routes for WireGuard, and for reboots, drains and the activation of nodes. */
export function fleetRoutes({ reads, writes }: Handlers, clock: Pick<Clock, 'wallMs'>): Route[] {
  const enable = writes(async ({ control }, request) => {
    await control.cluster.enableWireguard(decodeBody(wireguardBody, await request.json<unknown>()).port);
    return emptyReply();
  });
  const reboot = writes(async ({ control, store }, request) => {
    const given = decodeBody(rebootBody, await request.json<unknown>());
    const nodes = nodesToReboot(store.view(), given);
    const plan = nodes.map((node) => planView(store.view(), node));
    if (!given.dryRun)
      await control.nodes.reboot(
        nodes.map(({ id }) => id),
        given.force === true,
        Math.floor(clock.wallMs()),
      );
    return json(plan);
  });
  const activate = writes(async ({ control }, request) => {
    await control.nodes.activate(decodeBody(nodesBody, await request.json<unknown>()).nodes ?? []);
    return emptyReply();
  });
  const drain = reads(async (view, { ref }) =>
    json(await drainView(view, findNode(view, ref), clock.wallMs())),
  );
  return [
    implement('POST /shoal/nodes/activate', activate),
    implement('GET /shoal/nodes/{id}/drain', drain),
    implement(
      'GET /shoal/wireguard',
      reads((view) => json(wireguardView(view))),
    ),
    implement('POST /shoal/wireguard', enable),
    implement(
      'DELETE /shoal/wireguard',
      writes(({ control }) => control.cluster.disableWireguard().then(() => emptyReply())),
    ),
    implement(
      'GET /shoal/reboots',
      reads((view) => json(rebootsView(view, clock.wallMs()))),
    ),
    implement('POST /shoal/reboots', reboot),
    implement(
      'DELETE /shoal/reboots',
      writes(({ control }) => control.nodes.cancelReboots().then(() => emptyReply())),
    ),
  ];
}

async function drainView(view: StoreView, node: Node, nowMs: number): Promise<DrainView> {
  const State = drainStateOf(view, node);
  const Remainders =
    State === 'draining' ? remaindersOf(view, node, { nowMs, usage: await countedUsage(view) }) : [];
  return { ...(State && { State }), Remainders };
}

function wireguardView(view: StoreView): WireguardView {
  const wireguard = view.cluster?.wireguard;
  if (wireguard === undefined) return { State: 'off', Nodes: [] };
  const Nodes = [...view.nodes.all()].map((node) => {
    const own = node.description?.wireguard;
    const Problem = whyNotReady(view, node, wireguard);
    return {
      ID: node.id,
      Name: nodeNameOf(view.nodes, node.id),
      ...(own && { Program: own.isUserspace ? ('wireguard-go' as const) : ('kernel' as const) }),
      Relayed: (own?.relayed ?? []).map((id) => nodeNameOf(view.nodes, id)),
      ...(Problem !== undefined && { Problem }),
    };
  });
  const State = wireguard.isSwitchingOff ? 'switching off' : isSwitching(wireguard) ? 'switching on' : 'on';
  return {
    State,
    Stage: wireguard.stage,
    Port: wireguard.port,
    Nodes: Nodes.sort((a, b) => a.Name.localeCompare(b.Name)),
  };
}

/** Throws FAILED_PRECONDITION for a node that cannot reboot itself, or would not come back by itself. */
function nodesToReboot(view: StoreView, { nodes: refs = [], needed = false }: RebootRequest): Node[] {
  if (needed === refs.length > 0)
    throw invalid('name the nodes to reboot, or ask for those that need it, but not both');
  const nodes = needed
    ? [...view.nodes.all()].filter(
        ({ description, status }) => description?.needsReboot && status.state !== 'down',
      )
    : [...new Set(refs.map((ref) => findNode(view, ref)))];
  for (const { id, description, manager, status, reboot } of nodes) {
    const name = nodeNameOf(view.nodes, id);
    if (status.state === 'down' && reboot?.step !== 'restarting')
      throw refused(`node ${name} is down: start it by hand`);
    if (description?.bootId === undefined)
      throw refused(
        `node ${name} cannot reboot its machine: that needs Shoal to run as a service of systemd`,
      );
    if (manager && view.cluster?.spec.autoLockManagers)
      throw refused(
        `manager ${name} would stay locked after a reboot: turn autolock off for it, or reboot and unlock it by hand`,
      );
  }
  return nodes;
}

function planView(view: StoreView, node: Node): RebootPlanView {
  const running = servicesOn(view, node).filter((state) => partition(state, node)[0].length > 0);
  const waits = (state: ServiceState): boolean =>
    state.isGlobal || partition(state, node)[0].some((slot) => state.hasDataOn(node, slot.key, undefined));
  const isInterrupted = (state: ServiceState): boolean =>
    !partition(state, node)[1].some(isUp) &&
    (waits(state) || view.nodes.size === 1 || updateOrderOf(state.service) === 'stop-first');
  const names = (states: readonly ServiceState[]): string[] =>
    states.map(({ service }) => service.spec.name).sort();
  return {
    ID: node.id,
    Name: nodeNameOf(view.nodes, node.id),
    BootID: (isRebooting(node) ? node.reboot : node.description)?.bootId ?? '',
    Moving: names(running.filter((state) => !waits(state))),
    Waiting: names(running.filter(waits)),
    Interrupted: names(running.filter(isInterrupted)),
  };
}

function rebootsView(view: StoreView, nowMs: number): RebootsView {
  const nodes = [...view.nodes.all()];
  const failed = nodes.filter((node): node is Rebooting => node.reboot?.step === 'failed');
  const Reboots = [...rebootQueue(view), ...failed].map((node) => {
    const Reason = node.reboot.error ?? whyRebootWaits(view, node, nowMs);
    return {
      ID: node.id,
      Name: nodeNameOf(view.nodes, node.id),
      Step: node.reboot.step,
      ...(Reason && { Reason }),
    };
  });
  const boots = nodes.flatMap(({ id, description }) =>
    description?.bootId ? [[id, description.bootId]] : [],
  );
  return { Reboots, BootIDs: Object.fromEntries(boots) };
}
