import type { Transport } from '#proto/api/client.ts';
import { callApi } from '#proto/api/client.ts';
import type { Finding } from '../../cli/findings/finding.ts';

/**
 * Returns the problems of `shoal status`; nothing on a worker. Other checks report nodes that are down or have conditions,
 * a missing leader, and failed requests.
 */
export async function findClusterProblems(client: Transport): Promise<Finding[]> {
  const status = await callApi(client, 'GET /shoal/status').catch(() => undefined);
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
