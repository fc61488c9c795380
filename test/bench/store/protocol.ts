import type { ConsensusOpts } from '#manager/consensus/start-consensus.ts';
import type { TlsIdentity } from '#proto/rpc/types.ts';
import type { DecisionTimes } from './decisions.ts';
import type { Stall } from './stall.ts';

/* Messages between the benchmark and the measured manager. An answer has the number of its question. */

export type Question =
  /** Opens existing state or creates it; answered when a write was accepted. */
  | { readonly ask: 'open'; readonly opts: ConsensusOpts; readonly identity: TlsIdentity }
  /** Creates nodes, services and running tasks. */
  | { readonly ask: 'fill'; readonly tasks: number }
  /** Updates the status of random tasks as fast as possible. */
  | { readonly ask: 'flood'; readonly ms: number }
  /** Updates the status of tasks at this rate. */
  | { readonly ask: 'load'; readonly perSecond: number; readonly ms: number }
  /** Leads until everything was reconciled once, while tasks are updated at this rate. */
  | { readonly ask: 'lead'; readonly perSecond: number }
  /** Leads, and scales services and loses nodes. */
  | { readonly ask: 'decide' }
  /** Writes until a snapshot is due, and waits for it. */
  | { readonly ask: 'snapshot' }
  | { readonly ask: 'memory' };

export interface NumberedQuestion {
  readonly id: number;
  readonly question: Question;
}

export type NumberedAnswer =
  { readonly id: number; readonly answer: Answer } | { readonly id: number; readonly failure: string };

export interface Answer extends DecisionTimes {
  readonly tasks: number;
  readonly perSecond: number;
  readonly stall: Stall;
  readonly rssMib: number;
}
