import { conditionsIn, conditionText, type NodeCondition } from '#proto/types/conditions.ts';
import { isBarring } from '#scheduler/conditions.ts';
import type { EngineClient } from '../engine-client.ts';
import type { Finding } from './finding.ts';

interface Info {
  readonly Conditions?: readonly { readonly Kind: string; readonly Message: string }[];
  readonly Swarm: { readonly NodeID: string; readonly ControlAvailable: boolean };
}

interface ApiNode {
  readonly ID: string;
  readonly Description: {
    readonly Hostname: string;
    readonly Engine: { readonly Labels?: Readonly<Record<string, string>> };
  };
  readonly Status: { readonly State: string };
}

/** Returns the conditions of this node; on a manager, of all nodes. Failed requests are left to other checks to report. */
export async function findConditions(client: Pick<EngineClient, 'call'>): Promise<Finding[]> {
  const info = await client.call<Info>('GET', '/info').catch(() => undefined);
  if (info === undefined) return [];
  const { Conditions = [], Swarm } = info;
  const nodes = Swarm.ControlAvailable ? await client.call<ApiNode[]>('GET', '/nodes').catch(() => []) : [];
  const ofNode = ({ Description, Status }: ApiNode): Finding[] =>
    conditionsIn(Description.Engine.Labels, Status.State).map((one) =>
      findingOf(`node ${Description.Hostname}`, one),
    );
  return [
    ...Conditions.map(({ Kind, Message }) => findingOf('this node', { kind: Kind, message: Message })),
    ...nodes.filter(({ ID }) => ID !== Swarm.NodeID).flatMap(ofNode),
  ];
}

function findingOf(subject: string, condition: NodeCondition): Finding {
  return {
    level: isBarring(condition) ? 'error' : 'warning',
    what: `${subject} has ${conditionText(condition)}`,
  };
}
