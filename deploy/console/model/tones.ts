import type { NodeStatusView, ServiceHealth } from '#proto/api/observing.ts';
import type { DeploymentResult, DeploymentStage } from '#proto/types/deployment.ts';

/** The meaning of a colour. Each has an icon of its own. `busy`: a change goes on. `done`: it has ended well. */
export type Tone = 'good' | 'warning' | 'error' | 'busy' | 'done' | 'neutral';

/** A state as a badge shows it. */
export interface State {
  readonly tone: Tone;
  readonly text: string;
}

const HEALTH_TONES: Readonly<Record<ServiceHealth, Tone>> = {
  failing: 'error',
  degraded: 'warning',
  starting: 'busy',
  updating: 'busy',
  running: 'good',
  completed: 'done',
  scheduled: 'neutral',
  asleep: 'neutral',
  stopped: 'neutral',
};

export function serviceState(health: ServiceHealth): State {
  return { tone: HEALTH_TONES[health], text: health };
}

export function nodeState({
  State,
  Availability,
  Drain,
}: Pick<NodeStatusView, 'State' | 'Availability' | 'Drain'>): State {
  if (State !== 'ready') return { tone: State === 'down' ? 'error' : 'warning', text: State };
  if (Availability === 'active') return { tone: 'good', text: 'ready' };
  if (Availability === 'pause') return { tone: 'neutral', text: 'paused' };
  return Drain === 'drained' ? { tone: 'neutral', text: Drain } : { tone: 'busy', text: 'draining' };
}

const RESULT_TONES: Readonly<Record<DeploymentResult, Tone>> = {
  succeeded: 'good',
  'rolled-back': 'warning',
  aborted: 'neutral',
  failed: 'error',
  replaced: 'neutral',
};

/** Returns the result of a deployment, or the stage of one that has not ended. */
export function deploymentState({
  Stage = 'updating',
  Result,
}: {
  readonly Stage?: DeploymentStage;
  readonly Result?: DeploymentResult | undefined;
}): State {
  const running = Stage === 'going-back' ? 'warning' : 'busy';
  return {
    tone: Result === undefined ? running : RESULT_TONES[Result],
    text: (Result ?? Stage).replace('-', ' '),
  };
}
