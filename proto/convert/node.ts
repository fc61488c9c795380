import type * as wire from '../gen/shoal.ts';
import type { NodeId } from '../types/ids.ts';
import type { ManagerStatus, Node, NodeDescription, NodeStatus, NodeTls } from '../types/objects.ts';
import type { NodeReboot, RebootPhase } from '../types/reboot.ts';
import type { NodeSpec } from '../types/specs.ts';
import type { NodeAvailability, NodeRole, NodeState, Reachability } from '../types/states.ts';
import { genericResources, rowConverter } from './common.ts';
import { nodeFirstStart } from './first-start.ts';
import {
  type Converter,
  flag,
  id,
  int64,
  list,
  messageConverter,
  optional,
  optionalList,
  optionalTextList,
  text,
  textMap,
  uint32,
  uint64,
  word,
} from './shape.ts';
import { nodeWireguard } from './wireguard.ts';

export const nodeRole = word<NodeRole>('node role', { worker: true, manager: true });

export const nodeSpec = messageConverter<NodeSpec, wire.NodeSpec>('node spec', {
  name: optional(text),
  labels: optional(textMap),
  role: nodeRole,
  availability: word<NodeAvailability>('node availability', { active: true, pause: true, drain: true }),
});

type Resources = NodeDescription['resources'];
type Engine = NodeDescription['engine'];
type Plugin = NonNullable<Engine['plugins']>[number];

const platform = messageConverter<
  NodeDescription['platform'],
  Pick<wire.NodeDescription, 'architecture' | 'os'>
>('platform of a node', { architecture: text, os: text });

const resources = messageConverter<
  Resources,
  Pick<wire.NodeDescription, 'nanoCpus' | 'memoryBytes' | 'generic'>
>('resources of a node', { nanoCpus: int64, memoryBytes: int64, generic: optional(genericResources) });

/** The engine's fields of `wire.NodeDescription`, without their prefix. */
interface WireEngine {
  version: string;
  labels: wire.NodeDescription['engineLabels'];
  plugins: wire.NodeDescription['plugins'];
}

const engine = messageConverter<Engine, WireEngine>('engine of a node', {
  version: text,
  labels: optional(textMap),
  plugins: optional(
    optionalList(messageConverter<Plugin, wire.NodeDescriptionPlugin>('plugin', { type: text, name: text })),
  ),
});

type PlainFields = Pick<
  NodeDescription,
  | 'hostname'
  | 'peerAddr'
  | 'dataPathAddr'
  | 'addresses'
  | 'tls'
  | 'encryptionModes'
  | 'espSession'
  | 'wireguard'
  | 'bootId'
  | 'needsReboot'
  | 'routedSubnets'
>;

const plainFields = messageConverter<PlainFields, Pick<wire.NodeDescription, keyof PlainFields>>(
  'node description',
  {
    hostname: text,
    peerAddr: text,
    dataPathAddr: text,
    addresses: optional(optionalTextList),
    tls: optional(
      messageConverter<NodeTls, wire.NodeTls>('TLS state of a node', {
        issuer: text,
        key: text,
        trusted: list(text),
      }),
    ),
    encryptionModes: optional(optionalTextList),
    espSession: optional(text),
    wireguard: optional(nodeWireguard),
    bootId: optional(text),
    needsReboot: optional(flag),
    routedSubnets: optional(optionalTextList),
  },
);

/** The message is flat; the domain type groups its fields. */
export const nodeDescription: Converter<NodeDescription, wire.NodeDescription> = {
  toWire(description) {
    const { version, labels, plugins } = engine.toWire(description.engine);
    return {
      ...plainFields.toWire(description),
      ...platform.toWire(description.platform),
      ...resources.toWire(description.resources),
      engineVersion: version,
      engineLabels: labels,
      plugins,
    };
  },
  fromWire: (message) =>
    Object.freeze({
      ...plainFields.fromWire(message),
      platform: platform.fromWire(message),
      resources: resources.fromWire(message),
      engine: engine.fromWire({
        version: message.engineVersion,
        labels: message.engineLabels,
        plugins: message.plugins,
      }),
    }),
};

export const nodeStatus = messageConverter<NodeStatus, wire.NodeStatus>('node status', {
  state: word<NodeState>('node state', { unknown: true, down: true, ready: true, disconnected: true }),
  message: optional(text),
  addr: optional(text),
  sinceMs: optional(uint64),
});

export const managerStatus = messageConverter<ManagerStatus, wire.ManagerStatus>('manager status', {
  raftId: uint64,
  addr: text,
  raftAddr: text,
  leader: optional(flag),
  reachability: word<Reachability>('reachability', { unknown: true, unreachable: true, reachable: true }),
});

const reboot = messageConverter<NodeReboot, wire.NodeReboot>('reboot of a node', {
  step: word<RebootPhase>('step of a reboot', {
    queued: true,
    checking: true,
    leaving: true,
    restarting: true,
    returning: true,
    failed: true,
  }),
  sinceMs: uint64,
  bootId: text,
  isForced: optional(flag),
  error: optional(text),
});

export const node = rowConverter<Node, wire.Node>('node', {
  id: id<NodeId>(),
  spec: nodeSpec,
  role: nodeRole,
  description: optional(nodeDescription),
  status: nodeStatus,
  manager: optional(managerStatus),
  meshIndex: optional(uint32),
  certificateExpiresAtMs: optional(uint64),
  specVersion: optional(uint64),
  certificateKey: optional(text),
  reboot: optional(reboot),
  firstStarts: optional(optionalList(nodeFirstStart)),
});
