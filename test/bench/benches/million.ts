import { controlPlaneBench } from '../agents/bench.ts';
import type { Bench } from '../subject.ts';

/** Shows that a million tasks work; has no goals. Overlay networks end at 1,023 nodes, so there are none. */
export const bench: Bench = controlPlaneBench(
  {
    agents: 10_000,
    services: 1_000,
    replicas: 1_000,
    networks: 0,
    // With the default period, heartbeats alone would occupy two slow processors that run both ends of 10,000 sessions.
    heartbeatMs: 60_000,
    startMsMax: 45 * 60_000,
  },
  {},
);
