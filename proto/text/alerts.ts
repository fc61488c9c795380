import type { ReceiverView } from '../api/alerts.ts';

/** Returns what a receiver gets, such as `errors of shop`. */
export function receiverScopeText({ IntervalSeconds, Level, Projects }: ReceiverView): string {
  if (IntervalSeconds !== undefined) return `a call every ${IntervalSeconds} s`;
  const alerts = Level === 'error' ? 'errors' : 'all alerts';
  return Projects.length === 0 ? alerts : `${alerts} of ${Projects.join(', ')}`;
}
