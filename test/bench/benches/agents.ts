import { controlPlaneBench } from '../agents/bench.ts';
import type { Bench } from '../subject.ts';

/** A short form of `million`. */
export const bench: Bench = controlPlaneBench({ agents: 300, tasks: 20_000, heartbeatMs: 5_000 });
