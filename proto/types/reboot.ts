/**
 * `queued`: other nodes come first, or an earlier, long TTL has not passed. `checking`: waits until the quorum and the services can
 * spare the node. `leaving`: its tasks without data and its visitors go elsewhere. `restarting`: until it reports another boot.
 * `returning`: until its tasks run and it is in DNS. `failed` stays until the next request or a cancellation.
 */
export type RebootPhase = 'queued' | 'checking' | 'leaving' | 'restarting' | 'returning' | 'failed';

/** A requested reboot of a node, which the leader carries out. */
export interface NodeReboot {
  readonly step: RebootPhase;
  /** When the phase began. */
  readonly sinceMs: number;
  /** The boot that is to end. */
  readonly bootId: string;
  /** It does not wait for services that have replicas down, for a failing DNS provider, or for an earlier, long TTL. */
  readonly isForced?: boolean;
  readonly error?: string;
}

type WithReboot = { readonly reboot?: NodeReboot } | undefined;

/** Whether a reboot keeps tasks and requests away from the node. */
export function isAwayForReboot(node: WithReboot): boolean {
  return node?.reboot?.step === 'leaving' || node?.reboot?.step === 'restarting';
}

/** Whether the absence of the node and of its tasks is planned, so that nothing replaces them and nothing alerts. */
export function isRebooting(node: WithReboot): boolean {
  return isAwayForReboot(node) || node?.reboot?.step === 'returning';
}
