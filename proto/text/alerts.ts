import type { ReceiverView } from '../api/alerts.ts';

/** Returns what a receiver gets, such as `errors of shop`. */
export function receiverScopeText({ IntervalSeconds, Level, Projects, Deployments }: ReceiverView): string {
  if (IntervalSeconds !== undefined) return `a call every ${IntervalSeconds} s`;
  const deployments = Deployments ? ` and ${Level === 'error' ? 'failed ' : ''}deployments` : '';
  const alerts = (Level === 'error' ? 'errors' : 'all alerts') + deployments;
  return Projects.length === 0 ? alerts : `${alerts} of ${Projects.join(', ')}`;
}
