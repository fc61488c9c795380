import type { AlertEvent, ReceiverFormat } from '#proto/types/alert.ts';
import type { ProblemKind, ProblemLevel } from '#proto/types/problem.ts';
import type { ProblemView } from '../status/replies.ts';

/** An alert in messages. `Alert` describes the fields. */
export interface AlertView extends Omit<ProblemView, 'Since' | 'Effects'> {
  readonly ID: string;
  /** The summaries of the effects. */
  readonly Effects: readonly string[];
  readonly BeganAt: string;
  readonly EndedAt?: string;
}

/** An item of GET /shoal/alerts. */
export interface ListedAlertView extends AlertView {
  readonly SilencedUntil?: string;
}

/** The body of a message in the format `json`, as Standard Webhooks recommends it. */
export interface WebhookBody {
  readonly type: `alert.${AlertEvent | 'test'}`;
  readonly timestamp: string;
  readonly data: { readonly Cluster: string; readonly Text: string; readonly Alert?: AlertView };
}

/** An item of GET /shoal/alert-receivers. */
export interface ReceiverView {
  readonly Name: string;
  readonly Format: ReceiverFormat;
  readonly Projects: readonly string[];
  readonly Level: ProblemLevel;
  readonly IntervalSeconds?: number;
  /** Why it gets no messages. */
  readonly Error?: string;
}

/** The reply of POST /shoal/alert-receivers. */
export interface AddedReceiverView extends ReceiverView {
  /** The key of the signatures. No other reply has it. */
  readonly Secret?: string;
}

export interface SilenceView {
  readonly ID: string;
  readonly Name?: string;
  readonly Project?: string;
  readonly Kind?: ProblemKind;
  readonly Until: string;
  readonly Author: string;
  readonly Comment: string;
}

export interface AddedSilenceView extends SilenceView {
  /** Present if nothing has the silence's name now. */
  readonly Warning?: string;
}
