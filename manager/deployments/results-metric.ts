import type { Log } from '#proto/base/log.ts';
import type { Metrics } from '#proto/base/metrics.ts';
import type { EventBatch } from '../store/view.ts';

/** Returns a subscriber of the store that logs and counts each deployment that ends. */
export function deploymentResultRecorder(log: Log, metrics: Metrics): (batch: EventBatch) => void {
  const ended = metrics.counter('shoal_deployments_total', 'Deployments that have ended under this leader', [
    'result',
  ]);
  return ({ events }) => {
    for (const event of events) {
      if (event.table !== 'deployment' || event.row === undefined) continue;
      const { stack, number, status } = event.row;
      const { result, failure } = status;
      if (result === undefined || event.previous?.status.result !== undefined) continue;
      ended.inc(1, { result });
      // The message of a failure can contain the output of a health check, so it is not logged.
      log.info('deployment ended', {
        stack,
        number,
        result,
        ...(failure?.service && { service: failure.service }),
      });
    }
  };
}
