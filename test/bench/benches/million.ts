import { controlPlaneBench } from '../agents/bench.ts';
import type { Bench } from '../subject.ts';

/** With the default period, heartbeats alone would occupy two slow processors that run both ends of 10,000 sessions. */
export const bench: Bench = controlPlaneBench({ agents: 10_000, tasks: 1_000_000, heartbeatMs: 60_000 });
