import { projectOfName } from '#proto/types/access/owners.ts';
import {
  type Alert,
  type AlertEvent,
  type AlertReceiver,
  type AlertSilence,
  withSeenEffects,
} from '#proto/types/alert.ts';
import type { Deployment } from '#proto/types/deployment.ts';
import type { StoreView } from '../../../store/view.ts';

/* Which receiver gets which messages. */

type Content = Pick<Alert, 'kind' | 'level' | 'subject' | 'effects'>;

/** Messages of an alert that has ended longer ago are given up. */
const DELIVERY_MS_MAX = 24 * 3_600_000;

/** Whether an alert passes a receiver's filters. That of a node concerns the projects in which it has effects. */
export function concerns(receiver: AlertReceiver, { level, subject, effects }: Content): boolean {
  if (receiver.format === 'heartbeat' || (receiver.level === 'error' && level !== 'error')) return false;
  if (subject.type === 'receiver' && subject.name === receiver.id) return false;
  return [subject, ...effects].some(({ project }) => getsProject(receiver, project));
}

function getsProject({ projects }: AlertReceiver, project: string | undefined): boolean {
  return projects.length === 0 || (project !== undefined && projects.includes(project));
}

/** Returns the silence with the latest end among those that hold back an alert now. */
export function silenceOf(
  view: StoreView,
  { kind, subject }: Content,
  nowMs: number,
): AlertSilence | undefined {
  const matches = (silence: AlertSilence): boolean =>
    silence.untilMs > nowMs &&
    (silence.kind === undefined || silence.kind === kind) &&
    (silence.project === undefined || silence.project === subject.project) &&
    (silence.name === undefined || silence.name === subject.name || silence.name === subject.stack);
  return [...view.alertSilences.all()].filter(matches).sort((a, b) => b.untilMs - a.untilMs)[0];
}

export interface DueMessage {
  /** Has only the effects in the receiver's projects. */
  readonly alert: Alert;
  readonly event: AlertEvent;
}

/** Returns the next message of each key that a receiver has yet to get, the oldest first. */
export function dueMessages({ alerts }: StoreView, receiver: AlertReceiver, nowMs: number): DueMessage[] {
  const due = [...alerts.all()].flatMap((alert) => {
    const event = nextEvent(alert, receiver, nowMs);
    if (event === undefined) return [];
    return { alert: withSeenEffects(alert, ({ project }) => getsProject(receiver, project)), event };
  });
  return [...Map.groupBy(due, ({ alert }) => alert.problemKey).values()]
    .map((ofKey) => ofKey.reduce((a, b) => (a.alert.number < b.alert.number ? a : b)))
    .sort((a, b) => timeOf(a) - timeOf(b));
}

function nextEvent(alert: Alert, receiver: AlertReceiver, nowMs: number): AlertEvent | undefined {
  const delivery = alert.deliveries.find((each) => each.receiver === receiver.id);
  // A receiver may have been added again with other filters.
  if (delivery === undefined || !concerns(receiver, alert)) return undefined;
  if (nowMs - (alert.endedAtMs ?? nowMs) > DELIVERY_MS_MAX) return undefined;
  if (delivery.delivered === undefined) return 'began';
  return delivery.delivered === 'began' && alert.endedAtMs !== undefined ? 'ended' : undefined;
}

export function timeOf({ alert: { beganAtMs, endedAtMs = beganAtMs }, event }: DueMessage): number {
  return event === 'began' ? beganAtMs : endedAtMs;
}

/** Returns the next finished deployment that a receiver has yet to get. A finished one does not change, so its version orders it. */
export function dueDeployment(view: StoreView, name: string, nowMs: number): Deployment | undefined {
  const receiver = view.alertReceivers.get(name);
  const last = receiver?.deployments;
  if (receiver === undefined || last === undefined) return undefined;
  const order = (a: Pick<Deployment, 'version'> & { readonly id: string }, b: typeof a): number =>
    a.version - b.version || Number(a.id > b.id) - Number(a.id < b.id);
  const isWanted = ({ stack, status: { result, endedAtMs = 0 } }: Deployment): boolean =>
    result !== undefined &&
    nowMs - endedAtMs <= DELIVERY_MS_MAX &&
    (receiver.level !== 'error' || result === 'failed' || result === 'rolled-back') &&
    getsProject(receiver, projectOfName(view, 'stack', stack));
  return [...view.deployments.all()].filter((row) => order(row, last) > 0 && isWanted(row)).sort(order)[0];
}
