import type { RestartPolicy, UpdateConfig } from './specs.ts';

const SECOND_NS = 1_000_000_000;

/** Values for absent fields of an update or rollback config, as in Docker (`insertDefaults` of the Engine API). */
export const UPDATE_DEFAULTS: Required<UpdateConfig> = {
  parallelism: 1,
  delayNs: 0,
  failureAction: 'pause',
  monitorNs: 5 * SECOND_NS,
  maxFailureRatio: 0,
  order: 'stop-first',
};

/**
 * Values for absent fields of a restart policy. A window of 0 counts all restarts of a spec version; 0 attempts means no
 * limit.
 */
export const RESTART_DEFAULTS: Required<RestartPolicy> = {
  condition: 'any',
  delayNs: 5 * SECOND_NS,
  maxAttempts: 0,
  windowNs: 0,
};

export const STOP_GRACE_DEFAULT_NS = 10 * SECOND_NS;

/** Returns how long the `pre_stop` hooks of a task may take together: its grace period, and at least the default one. */
export function preStopMsMax({ stopGracePeriodNs = 0 }: { readonly stopGracePeriodNs?: number }): number {
  return Math.max(stopGracePeriodNs, STOP_GRACE_DEFAULT_NS) / 1_000_000;
}
