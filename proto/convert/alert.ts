import type * as wire from '../gen/shoal.ts';
import type * as types from '../types/alert.ts';
import type { ProblemKind, ProblemLevel, ProblemSubject } from '../types/problem.ts';
import { rowConverter } from './common.ts';
import { id, list, messageConverter, optional, text, uint64, word } from './shape.ts';

/** Not checked, like the type of a subject: a leader of a later release may find other problems. */
const kind = id<ProblemKind>();
const level = word<ProblemLevel>('level', { error: true, warning: true });

const subject = messageConverter<ProblemSubject, wire.AlertSubject>('subject', {
  type: id<ProblemSubject['type']>(),
  name: text,
  project: optional(text),
  stack: optional(text),
});

const effect = messageConverter<types.AlertEffect, wire.AlertEffect>('effect', {
  problemKey: text,
  summary: text,
  project: optional(text),
});

const delivery = messageConverter<types.AlertDelivery, wire.AlertDelivery>('delivery', {
  receiver: text,
  delivered: optional(word<types.AlertEvent>('message of an alert', { began: true, ended: true })),
});

export const alert = rowConverter<types.Alert, wire.Alert>('alert', {
  id: text,
  problemKey: text,
  number: uint64,
  kind,
  level,
  subject,
  summary: text,
  cause: text,
  next: text,
  effects: list(effect),
  beganAtMs: uint64,
  endedAtMs: optional(uint64),
  deliveries: list(delivery),
});

const secret = messageConverter<types.ReceiverSecret, wire.AlertReceiverSecret>('address', {
  url: text,
  signingKey: optional(text),
});

const failure = messageConverter<types.ReceiverFailure, wire.AlertReceiverFailure>('failure', {
  sinceMs: uint64,
  error: text,
});

export const alertReceiver = rowConverter<types.AlertReceiver, wire.AlertReceiver>('receiver', {
  id: text,
  format: word<types.ReceiverFormat>('format', {
    json: true,
    slack: true,
    discord: true,
    ntfy: true,
    heartbeat: true,
  }),
  secret: optional(secret),
  projects: list(text),
  level,
  intervalMs: optional(uint64),
  failure: optional(failure),
  deployments: optional(messageConverter('deployments', { version: uint64, id: text })),
});

export const alertSilence = rowConverter<types.AlertSilence, wire.AlertSilence>('silence', {
  id: text,
  name: optional(text),
  project: optional(text),
  kind: optional(kind),
  untilMs: uint64,
  author: text,
  comment: text,
});
