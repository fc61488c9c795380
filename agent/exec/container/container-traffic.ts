import { messageOf } from '#proto/base/errors.ts';
import { settingsOf } from '#proto/types/settings/read.ts';
import type { Containers } from '../../core/engine.ts';
import { NO_ANSWER } from '../../core/execs/probes.ts';
import type { TaskContext, TaskTraffic, TrafficResult } from '../executor.ts';
import { oneLine, shortened } from './exit-reason.ts';

const TIMEOUT_MS = 3_000;

/** Returns the traffic check of a task's container; undefined if its service has none. */
export function trafficOf(
  { revision }: TaskContext,
  containers: Pick<Containers, 'probe'>,
  containerId: () => string,
): TaskTraffic | undefined {
  const { trafficCheck: given, trafficCheckEveryMs: everyMs } = settingsOf({
    labels: revision.serviceLabels,
  });
  if (given === undefined) return undefined;
  const probe = {
    ...('command' in given ? { command: ['/bin/sh', '-c', given.command] } : given),
    timeoutMs: TIMEOUT_MS,
  };
  const check = async (signal: AbortSignal): Promise<TrafficResult | undefined> => {
    const result = await containers.probe(containerId(), probe, signal);
    if (result === undefined) return undefined;
    const { ExitCode: code, Output } = result;
    const output = shortened(oneLine(Output));
    if (code === NO_ANSWER) return { kind: 'silent', reason: output };
    const reason = 'command' in given ? `exit code ${code}${output && `: ${output}`}` : output;
    return { kind: code === 0 ? 'passes' : 'fails', reason };
  };
  return {
    everyMs,
    check: (signal) =>
      check(signal).catch((error: unknown) => ({ kind: 'silent', reason: messageOf(error) })),
  };
}
