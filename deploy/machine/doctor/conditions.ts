import type { Transport } from '#proto/api/client.ts';
import { callApi } from '#proto/api/client.ts';
import type { NodeJson } from '#proto/api/docker.ts';
import { conditionsIn, conditionText, type NodeCondition } from '#proto/types/conditions.ts';
import { isBarring } from '#scheduler/conditions.ts';
import type { Finding } from '../../cli/findings/finding.ts';

/** Returns the conditions of this node; on a manager, of all nodes. Failed requests are left to other checks to report. */
export async function findConditions(client: Transport): Promise<Finding[]> {
  const info = await callApi(client, 'GET /info').catch(() => undefined);
  if (info === undefined) return [];
  const { Conditions = [], Swarm } = info;
  const nodes = Swarm.ControlAvailable ? await callApi(client, 'GET /nodes').catch(() => []) : [];
  const ofNode = ({ Description, Status }: NodeJson): Finding[] =>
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
