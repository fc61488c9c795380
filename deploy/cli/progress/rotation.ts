import { callApi, type Transport } from '#proto/api/client.ts';
import { codeOf, messageOf, refused } from '#proto/base/errors.ts';
import { followProgress } from './service.ts';

interface Rotation {
  readonly kind: 'secret' | 'config';
  readonly name: string;
  /** The id of the new version. */
  readonly id: string;
  readonly services: readonly string[];
}

/** Follows the updates of a rotation, and their rollback if one fails. The error names every service that has failed. */
export async function followRotation(
  client: Transport,
  { kind, name, id, services }: Rotation,
): Promise<void> {
  // Each service has a new spec, so a rollback counts even if it has ended during the wait for another service.
  const opts = { before: `the previous version of ${kind} ${name}`, isNamed: true, earlierVersion: 0 };
  const isCurrent = async (): Promise<boolean> =>
    (await callApi(client, `GET /${kind}s/{id}`, { id: name })).ID === id;
  const failuresOf = async (isQuiet: boolean): Promise<string[]> => {
    const failures: string[] = [];
    for (const service of services)
      await followProgress(client, service, { ...opts, isQuiet }).catch((error: unknown) => {
        if (codeOf(error) !== 'FAILED_PRECONDITION') throw error;
        failures.push(messageOf(error));
      });
    return failures;
  };

  const failures = await failuresOf(false);
  if (await isCurrent()) {
    if (failures.length === 0) return;
    const advice = `The ${kind} keeps the new value. If that is wrong, run "shoal ${kind} rotate ${name} FILE" with a working value.`;
    throw refused([...failures, advice].join('\n'));
  }
  // Services that had converged are rolled back, too.
  const outcome = `The rotation was undone: ${kind} ${name} and its services do not have the new value.`;
  throw refused([...new Set([...failures, ...(await failuresOf(true))]), outcome].join('\n'));
}
