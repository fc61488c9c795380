import type { StatusView } from '#manager/status/replies.ts';
import type { EngineClient } from '../engine-client.ts';
import type { Finding } from './finding.ts';

/**
 * Returns the problems of `shoal status`; nothing on a worker. Other checks report nodes that are down or have conditions,
 * a missing leader, and failed requests.
 */
export async function findClusterProblems(client: Pick<EngineClient, 'call'>): Promise<Finding[]> {
  const status = await client.call<StatusView>('GET', '/shoal/status').catch(() => undefined);
  if (status === undefined) return [];
  const findings = status.Problems.flatMap((problem) => [problem, ...problem.Effects])
    .filter(({ Type, Kind }) => (Type === 'node' ? Kind === 'manager-missing' : Kind !== 'no-leader'))
    .map(({ Level, Summary, Cause, Next }) => ({
      level: Level,
      what: Summary,
      advice: `${Cause}. Next: ${Next}`,
    }));
  return findings.length > 0
    ? findings
    : [{ level: 'ok', what: 'services, jobs, backups and certificates have no problems' }];
}
