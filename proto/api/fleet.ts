import type { RebootPhase } from '../types/reboot.ts';
import type { WireguardStage } from '../types/wireguard.ts';
import { operation } from './operation.ts';

export interface WireguardView {
  readonly State: 'off' | 'switching on' | 'on' | 'switching off';
  readonly Stage?: WireguardStage;
  /** UDP. */
  readonly Port?: number;
  readonly Nodes: readonly TunnelView[];
}

interface TunnelView {
  readonly ID: string;
  readonly Name: string;
  /** Absent while the node has no tunnel. */
  readonly Program?: 'kernel' | 'wireguard-go';
  /** The nodes that it reaches only through a manager. */
  readonly Relayed: readonly string[];
  /** What it lacks; absent if it has the stage, and a packet of full size comes back from each node that is up. */
  readonly Problem?: string;
}

export interface RebootJson {
  /** Names or ids. */
  readonly Nodes?: readonly string[];
  /** The nodes whose system asks for a reboot. */
  readonly Needed?: boolean;
  readonly Force?: boolean;
  readonly DryRun?: boolean;
}

interface RebootView {
  readonly ID: string;
  readonly Name: string;
  readonly Step: RebootPhase;
  /** What the step waits for, or why it has failed. */
  readonly Reason?: string;
}

export interface RebootsView {
  /** The reboots that are not over, in their order, and those that have failed. */
  readonly Reboots: readonly RebootView[];
  /** The current boot of each node that can reboot itself, by the node's id. */
  readonly BootIDs: Readonly<Record<string, string>>;
}

export interface RebootPlanView {
  readonly ID: string;
  readonly Name: string;
  /** The boot that is to end. */
  readonly BootID: string;
  /** The services whose tasks go to other nodes first. */
  readonly Moving: readonly string[];
  /** The services whose tasks belong to the node or stay with their data, and are down until the node is back. */
  readonly Waiting: readonly string[];
  /** The services that have no running task elsewhere in the meantime. */
  readonly Interrupted: readonly string[];
}

/** Images are given as `NAME[:TAG]@DIGEST`. */
export interface NodeImagesView {
  /** The images that services or their rollbacks use. */
  readonly Used: readonly string[];
  /** Those that this node keeps for want of a registry, and no other node that responds. */
  readonly OnlyHere: readonly string[];
}

/** `drained`: no task, no data of a followed volume and no bind mount of a service is left on the node. */
export type DrainState = 'draining' | 'drained';

/** The response of GET /shoal/nodes/{id}/drain. */
export interface DrainView {
  /** Absent unless the node's availability is `drain`. */
  readonly State?: DrainState;
  /** What the caller may see of the things that are still there. */
  readonly Remainders: readonly RemainderView[];
}

export interface RemainderView {
  readonly Kind: 'task' | 'volume' | 'bind-mount';
  /** The name of the volume, or else of the service. */
  readonly Name: string;
  readonly Reason: string;
  /** It cannot leave, or its last attempt has failed. */
  readonly Blocked: boolean;
}

export const FLEET_ROUTES = {
  /** Makes nodes active in one transaction, so that waiting tasks spread over all of them. */
  'POST /shoal/nodes/activate': operation<{ body: { Nodes?: readonly string[] } }>('administer'),
  /** Returns whether a node is drained, and what has yet to leave it. */
  'GET /shoal/nodes/{id}/drain': operation<{ reply: DrainView }>('view'),
  /** Returns the images that the cluster would lose with a node. */
  'GET /shoal/nodes/{id}/images': operation<{ reply: NodeImagesView }>('administer'),
  /** Returns the state of WireGuard between the nodes. */
  'GET /shoal/wireguard': operation<{ reply: WireguardView }>('view'),
  /** Begins the switch to WireGuard. */
  'POST /shoal/wireguard': operation<{ body: { Port?: number } }>('administer'),
  /** Begins the switch back to clear text. */
  'DELETE /shoal/wireguard': operation('administer'),
  /** Returns the state of requested reboots. */
  'GET /shoal/reboots': operation<{ reply: RebootsView }>('administer'),
  /** Adds nodes to those that the leader reboots, one at a time. */
  'POST /shoal/reboots': operation<{ body: RebootJson; reply: readonly RebootPlanView[] }>('administer'),
  /** Cancels the reboots whose machine has not been told yet, and forgets failed ones. */
  'DELETE /shoal/reboots': operation('administer'),
};
