import type { AlertReceiver } from '#proto/types/alert.ts';
import type { Problem } from '#proto/types/problem.ts';

/** Returns the problem of a receiver of alerts that gets no messages. */
export function receiverProblemOf({ id, secret, failure }: AlertReceiver): Problem | undefined {
  const problem = {
    ...({ key: `receiver/${id}`, kind: 'receiver-failing', level: 'warning' } as const),
    subject: { type: 'receiver', name: id } as const,
    summary: `receiver ${id} gets no messages`,
  };
  if (secret === undefined) {
    const cause = 'its address was not in the restored backup: remove it, and add it again';
    return { ...problem, cause, next: `shoal alert rm ${id}` };
  }
  const next = `shoal alert test ${id}`;
  return failure && { ...problem, cause: failure.error, next, sinceMs: failure.sinceMs };
}
