import type { DeploymentResult } from '#proto/types/deployment.ts';
import type { RowEvent } from '../../store/view.ts';

/** An event of type `stack`. The filter `event=deploy` matches all of its actions. */
export interface StackEvent {
  readonly type: 'stack';
  readonly action: `deploy: ${'started' | DeploymentResult}`;
  /** The stack's name. */
  readonly id: string;
  readonly attributes: Readonly<Record<string, string>>;
}

/** Returns the events for a deployment that has stopped waiting, has ended, or both. */
export function stackEvents({ row, previous }: RowEvent<'deployment'>): StackEvent[] {
  if (row === undefined) return [];
  const { stack, number, status } = row;
  const event = (what: 'started' | DeploymentResult, error?: string): StackEvent => ({
    type: 'stack',
    action: `deploy: ${what}`,
    id: stack,
    attributes: { name: stack, deployment: String(number), ...(error !== undefined && { error }) },
  });
  const hasStarted = status.stage !== 'waiting' && (previous?.status.stage ?? 'waiting') === 'waiting';
  const result = previous?.status.result === undefined ? status.result : undefined;
  return [
    ...(hasStarted ? [event('started')] : []),
    ...(result ? [event(result, status.failure?.message)] : []),
  ];
}
