import type { NodeJson } from '#proto/api/docker.ts';
import {
  absentEncodedAs,
  decodeBody,
  objectField,
  textField,
  textMapField,
  withDefault,
  word,
} from '#proto/api/specs/fields.ts';
import { genericResources } from '#proto/api/specs/task-spec.ts';
import { conditionsOf, conditionText } from '#proto/types/conditions.ts';
import type { Node } from '#proto/types/objects.ts';
import type { NodeSpec } from '#proto/types/specs.ts';
import type { Reachability } from '#proto/types/states.ts';
import { metaView } from './time.ts';
import type { TlsInfo } from './tls-info.ts';

const nodeSpec = objectField<NodeSpec>({
  name: ['Name', textField],
  labels: ['Labels', absentEncodedAs(textMapField, {})],
  role: [
    'Role',
    withDefault(
      word(['worker', 'manager'], (given) => `invalid Role: "${given}"`),
      'worker',
    ),
  ],
  availability: [
    'Availability',
    withDefault(
      word(['active', 'pause', 'drain'], (given) => `invalid Availability: "${given}"`),
      'active',
    ),
  ],
});

/** Decodes the body of POST /nodes/{id}/update. */
export function nodeRequest(body: unknown): NodeSpec {
  return decodeBody(nodeSpec, body);
}

/** The state of a manager as seen by the answering manager. */
export interface ManagerView {
  readonly leader: boolean;
  readonly reachability: Reachability;
  /** host:port */
  readonly addr: string;
}

/** Converts a node for the API. */
export function nodeView(node: Node, tls: TlsInfo, manager?: ManagerView): NodeJson {
  const { state, addr } = node.status;
  const message = [node.status.message ?? [], conditionsOf(node).map(conditionText)].flat().join('; ');
  return {
    ID: node.id,
    ...metaView(node),
    Spec: nodeSpec.encode(node.spec) as NodeJson['Spec'],
    Description: descriptionView(node, tls),
    Status: {
      State: state,
      ...(message && { Message: message }),
      ...(addr && { Addr: addr }),
    },
    ...(manager && {
      ManagerStatus: {
        ...(manager.leader && { Leader: true }),
        Reachability: manager.reachability,
        Addr: manager.addr,
      },
    }),
  };
}

/**
 * Returns the node with its condition kinds appended to its engine version: `29.3.1+shoal.0.4.0-DiskFull`. No other column
 * of `docker node ls` can show them: tools compare the state, and send the availability back in updates. Text after `+` is
 * build metadata, which version comparisons ignore (Semantic Versioning 2.0.0, item 10).
 */
export function withConditionsInVersion(node: Node): Node {
  const { description } = node;
  const kinds = conditionsOf(node).map(({ kind }) => kind.replace(/[^0-9A-Za-z]/g, ''));
  if (description === undefined || kinds.length === 0) return node;
  const version = [description.engine.version, ...kinds].join('-');
  return { ...node, description: { ...description, engine: { ...description.engine, version } } };
}

function descriptionView({ description }: Node, tls: TlsInfo): NodeJson['Description'] {
  if (description === undefined) return { Platform: {}, Resources: {}, Engine: {}, TLSInfo: tls };
  const { platform, resources, engine } = description;
  return {
    Hostname: description.hostname,
    Platform: { Architecture: platform.architecture, OS: platform.os },
    Resources: {
      NanoCPUs: resources.nanoCpus,
      MemoryBytes: resources.memoryBytes,
      ...(resources.generic?.length && { GenericResources: genericResources.encode(resources.generic) }),
    },
    Engine: {
      EngineVersion: engine.version,
      ...(engine.labels && Object.keys(engine.labels).length > 0 && { Labels: engine.labels }),
      ...(engine.plugins && {
        Plugins: engine.plugins.map(({ type, name }) => ({ Type: type, Name: name })),
      }),
    },
    TLSInfo: tls,
  };
}
