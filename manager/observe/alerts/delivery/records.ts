import type { AlertReceiver, ReceiverFailure } from '#proto/types/alert.ts';
import type { Deployment } from '#proto/types/deployment.ts';
import type { Update } from '../../../store/changes.ts';
import { withoutStoredFields } from '../../../store/unstored.ts';
import type { StoreView } from '../../../store/view.ts';
import type { DueMessage } from '../plan/audience.ts';

/** Returns the update that records a delivered message; undefined if the alert is gone. */
export function deliveryRecord(view: StoreView, receiver: string, due: DueMessage): Update | undefined {
  const row = view.alerts.get(due.alert.id);
  if (row === undefined) return undefined;
  const deliveries = row.deliveries.map((each) =>
    each.receiver === receiver ? { receiver, delivered: due.event } : each,
  );
  return {
    expects: [{ table: 'alert', id: row.id, version: row.version }],
    changes: [{ kind: 'putAlert', alert: { ...withoutStoredFields(row), deliveries } }],
  };
}

/** Returns the update that begins or ends the failure of a receiver; undefined if that is stored, or the receiver was replaced. */
export function failureRecord(
  view: StoreView,
  called: AlertReceiver,
  failure: ReceiverFailure | undefined,
): Update | undefined {
  const row = view.alertReceivers.get(called.id);
  if (row === undefined || row.secret?.url !== called.secret?.url) return undefined;
  const { failure: stored, ...rest } = withoutStoredFields(row);
  if ((stored === undefined) === (failure === undefined)) return undefined;
  return {
    expects: [{ table: 'alertReceiver', id: row.id, version: row.version }],
    changes: [{ kind: 'putAlertReceiver', alertReceiver: { ...rest, ...(failure && { failure }) } }],
  };
}

/** Returns the update that records that a receiver has got a deployment. */
export function deploymentRecord(
  view: StoreView,
  receiver: string,
  { version, id }: Deployment,
): Update | undefined {
  const row = view.alertReceivers.get(receiver);
  if (row?.deployments === undefined || row.deployments.version > version) return undefined;
  return {
    expects: [{ table: 'alertReceiver', id: row.id, version: row.version }],
    changes: [
      {
        kind: 'putAlertReceiver',
        alertReceiver: { ...withoutStoredFields(row), deployments: { version, id } },
      },
    ],
  };
}
