import { getPriority, setPriority } from 'node:os';
import { parentPort, workerData } from 'node:worker_threads';
import { type SummaryJob, summarize } from './summarize.ts';

/* Entry point of the thread that makes one summary. */

/** On Linux, this applies to the calling thread alone. */
const NICENESS = 5;

setPriority(Math.min(19, getPriority() + NICENESS));
parentPort?.postMessage(summarize(workerData as SummaryJob));
