import type { AlertView, ListedAlertView, ReceiverView, SilenceView } from '#proto/api/alerts.ts';
import type { Alert, AlertReceiver, AlertSilence } from '#proto/types/alert.ts';
import type { Stored } from '#proto/types/objects.ts';
import { timestamp } from '../../api/convert/time.ts';
import { type StoreView, wholeOf } from '../../store/view.ts';
import { receiverProblemOf } from '../status/problems/receivers.ts';
import { silenceOf } from './plan/audience.ts';

/** Returns the open alerts, then the ended ones, each with the newest first. */
export function alertViews(view: StoreView, nowMs: number): ListedAlertView[] {
  const endOf = ({ endedAtMs = Number.MAX_SAFE_INTEGER }: Alert): number => endedAtMs;
  return [...view.alerts.all()]
    .sort((a, b) => endOf(b) - endOf(a) || b.beganAtMs - a.beganAtMs)
    .map((alert) => {
      // Callers who see no silences learn only the end of those that match their own alerts.
      const silence = alert.endedAtMs === undefined && silenceOf(wholeOf(view), alert, nowMs);
      return { ...alertView(alert), ...(silence && { SilencedUntil: timestamp(silence.untilMs) }) };
    });
}

export function alertView(alert: Alert): AlertView {
  const { id, problemKey, kind, level, subject, summary, cause, next, effects, beganAtMs, endedAtMs } = alert;
  return {
    ...{ ID: id, Key: problemKey, Kind: kind, Level: level, Type: subject.type, Name: subject.name },
    ...(subject.project !== undefined && { Project: subject.project }),
    ...(subject.stack !== undefined && { Stack: subject.stack }),
    ...{ Summary: summary, Cause: cause, Next: next, Effects: effects.map((effect) => effect.summary) },
    BeganAt: timestamp(beganAtMs),
    ...(endedAtMs !== undefined && { EndedAt: timestamp(endedAtMs) }),
  };
}

export function receiverView(receiver: AlertReceiver): ReceiverView {
  const { id, format, projects, level, intervalMs } = receiver;
  const problem = receiverProblemOf(receiver);
  return {
    ...{ Name: id, Format: format, Projects: projects, Level: level },
    ...(intervalMs !== undefined && { IntervalSeconds: intervalMs / 1_000 }),
    ...(receiver.deployments && { Deployments: true }),
    ...(problem && { Error: problem.cause }),
  };
}

export function silenceView(silence: Omit<AlertSilence, keyof Stored>): SilenceView {
  const { id, name, project, kind, untilMs, author, comment } = silence;
  return {
    ID: id,
    ...(name !== undefined && { Name: name }),
    ...(project !== undefined && { Project: project }),
    ...(kind !== undefined && { Kind: kind }),
    ...{ Until: timestamp(untilMs), Author: author, Comment: comment },
  };
}
