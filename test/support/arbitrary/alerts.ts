import {
  type Alert,
  type AlertDelivery,
  type AlertEffect,
  type AlertReceiver,
  type AlertSilence,
  RECEIVER_FORMATS,
  type ReceiverFailure,
  type ReceiverSecret,
} from '#proto/types/alert.ts';
import { PROBLEM_KINDS, type ProblemSubject } from '#proto/types/problem.ts';
import fc from '#test/support/fast-check.ts';
import { count, object, text } from './specs.ts';

const few = <T>(item: fc.Arbitrary<T>): fc.Arbitrary<T[]> => fc.array(item, { maxLength: 2 });

const row = { version: count, createdAtMs: count, updatedAtMs: count, id: fc.constantFrom('a', 'b') };
const kind = fc.constantFrom(...PROBLEM_KINDS);
const level = fc.constantFrom('warning', 'error');

export const anyAlert = object<Alert>(
  {
    ...{ ...row, problemKey: text, number: count, kind, level },
    ...{ summary: text, cause: text, next: text, beganAtMs: count },
    subject: object<ProblemSubject>(
      { type: fc.constantFrom('node', 'service'), name: text },
      { project: text, stack: text },
    ),
    effects: few(object<AlertEffect>({ problemKey: text, summary: text }, { project: text })),
    deliveries: few(
      object<AlertDelivery>({ receiver: text }, { delivered: fc.constantFrom('began', 'ended') }),
    ),
  },
  { endedAtMs: count },
);

export const anyAlertReceiver = object<AlertReceiver>(
  { ...row, format: fc.constantFrom(...RECEIVER_FORMATS), projects: few(text), level },
  {
    secret: object<ReceiverSecret>({ url: text }, { signingKey: text }),
    intervalMs: count,
    deployments: object<NonNullable<AlertReceiver['deployments']>>({ version: count, id: text }, {}),
    failure: object<ReceiverFailure>({ sinceMs: count, error: text }, {}),
  },
);

export const anyAlertSilence = object<AlertSilence>(
  { ...row, untilMs: count, author: text, comment: text },
  { name: text, project: text, kind },
);
