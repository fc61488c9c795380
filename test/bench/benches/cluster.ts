import { controlPlaneBench } from '../agents/bench.ts';
import { benchSize } from '../size.ts';
import type { Bench } from '../subject.ts';

const size = benchSize();

export const bench: Bench = controlPlaneBench(
  {
    agents: Math.round(1_000 * size),
    services: Math.round(1_000 * size),
    replicas: 100,
    networks: Math.round(50 * size),
    heartbeatMs: 5_000,
    startMsMax: 180_000,
  },
  {
    start: 120_000,
    'lost-node': 1_000,
    'lost-node-in-start': 1_000,
    failover: 5_000,
    'service-ls-p99': 250,
    'service-ps-p99': 250,
    'service-create-p99': 250,
  },
);
