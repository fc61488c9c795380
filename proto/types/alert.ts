import { HIDDEN_DETAILS } from './conditions.ts';
import type { Stored } from './objects.ts';
import type { Problem, ProblemKind, ProblemLevel } from './problem.ts';

export type AlertEvent = 'began' | 'ended';

/** A problem that has lasted. Its texts are those of its beginning, or of the last time that it became worse. */
export interface Alert extends Stored, Omit<Problem, 'key' | 'sinceMs' | 'causedBy' | 'deployment'> {
  readonly id: string;
  /** At most one alert of a key is open. */
  readonly problemKey: string;
  /** Orders the stored alerts of one key. */
  readonly number: number;
  readonly effects: readonly AlertEffect[];
  readonly beganAtMs: number;
  readonly endedAtMs?: number;
  /** The receivers that get the messages of this alert. */
  readonly deliveries: readonly AlertDelivery[];
}

/** A problem that the alert's problem causes, or has caused. */
export interface AlertEffect {
  readonly problemKey: string;
  readonly summary: string;
  readonly project?: string;
}

export interface AlertDelivery {
  readonly receiver: string;
  /** The last message that the receiver has accepted. */
  readonly delivered?: AlertEvent;
}

/** `heartbeat` gets no alerts: it is an outside monitor that is called regularly. */
export const RECEIVER_FORMATS = ['json', 'slack', 'discord', 'ntfy', 'heartbeat'] as const;
export type ReceiverFormat = (typeof RECEIVER_FORMATS)[number];

export interface AlertReceiver extends Stored {
  /** The receiver's name. */
  readonly id: string;
  readonly format: ReceiverFormat;
  /** Absent after a backup without secrets was restored. */
  readonly secret?: ReceiverSecret;
  /** If empty, the receiver gets the alerts of all projects, of nodes and of the cluster. */
  readonly projects: readonly string[];
  /** The lowest level that it gets. */
  readonly level: ProblemLevel;
  /** The time between two calls of a heartbeat. */
  readonly intervalMs?: number;
  /** Present if it also gets finished deployments: the last one that it has got, in order of the rows' versions and ids. */
  readonly deployments?: { readonly version: number; readonly id: string };
  /** Set while calls keep failing. */
  readonly failure?: ReceiverFailure;
}

export interface ReceiverSecret {
  readonly url: string;
  /** In base64. Only the format `json` is signed. */
  readonly signingKey?: string;
}

export interface ReceiverFailure {
  readonly sinceMs: number;
  /** Contains no part of the address. */
  readonly error: string;
}

/** Holds back the alerts that match all of `name`, `project` and `kind` that it has. */
export interface AlertSilence extends Stored {
  readonly id: string;
  /** The name of the alert's subject, or of its stack. */
  readonly name?: string;
  readonly project?: string;
  readonly kind?: ProblemKind;
  readonly untilMs: number;
  readonly author: string;
  readonly comment: string;
}

/** Returns an alert with only some of its effects. Its cause and command may name the others, such as a lost node's volumes. */
export function withSeenEffects(alert: Alert, sees: (effect: AlertEffect) => boolean): Alert {
  if (alert.effects.every(sees)) return alert;
  return { ...alert, effects: alert.effects.filter(sees), cause: HIDDEN_DETAILS, next: 'shoal status' };
}
