import { once } from 'node:events';
import { get, type IncomingMessage } from 'node:http';
import { type Clock, timerWithoutStalls } from '#proto/base/clock.ts';
import { goDuration, NS_PER_MS } from '#proto/base/duration.ts';
import { messageOf } from '#proto/base/errors.ts';
import type { Container } from '../containers/container.ts';
import { timestamp } from '../containers/record.ts';
import { connectToOwnPort } from '../linux/net/own-port.ts';
import type { Execs } from './execs.ts';
import type { HealthResult, Probe } from './health-state.ts';

/** The exit code of a probe that has got no answer. */
export const NO_ANSWER = -1;
const LINGER_MS = 1_000;
const OUTPUT_BYTES_MAX = 4096;
/** How much longer than its timeout the start of a command may take. Docker allows this time, too. */
const START_SLACK_MS = 30_000;

interface Modules {
  readonly clock: Clock;
  readonly execs: Pick<Execs, 'runToEnd'>;
}

interface Answer {
  readonly exitCode: number;
  readonly output: string;
}

/** Asks a running container once. Returns undefined if it is paused, or has failed because it was frozen meanwhile. */
export async function probeContainer(
  container: Container,
  probe: Probe,
  signal: AbortSignal,
  modules: Modules,
): Promise<HealthResult | undefined> {
  const { run, suspensions, timesSuspended } = container;
  if (run.status === 'paused') return undefined;
  const Start = timestamp(modules.clock.wallMs());
  const { exitCode, output } = await answerOf(container, probe, signal, modules);
  const wasFrozen = suspensions > 0 || timesSuspended !== container.timesSuspended;
  if (exitCode !== 0 && wasFrozen) return undefined;
  return { Start, End: timestamp(modules.clock.wallMs()), ExitCode: exitCode, Output: output };
}

async function answerOf(
  container: Container,
  probe: Probe,
  given: AbortSignal,
  { clock, execs }: Modules,
): Promise<Answer> {
  const timeout = new AbortController();
  const exceeded = `Health check exceeded timeout (${goDuration(probe.timeoutMs * NS_PER_MS)})`;
  const abortAfter = (ms: number): (() => void) =>
    timerWithoutStalls(clock, ms, () => timeout.abort(new Error(exceeded)));
  let cancel = abortAfter(probe.timeoutMs + START_SLACK_MS);
  // As in Docker, the timeout begins when the command runs: on a busy machine its start alone can take longer.
  const onStart = (): void => {
    cancel();
    cancel = abortAfter(probe.timeoutMs);
  };
  try {
    const signal = AbortSignal.any([timeout.signal, given]);
    const answer = await ('command' in probe
      ? execs.runToEnd(container, probe.command, OUTPUT_BYTES_MAX, signal, { onStart })
      : httpAnswerOf(container, probe, signal, onStart, clock));
    if (!timeout.signal.aborted) return answer;
    return { exitCode: NO_ANSWER, output: answer.output === '' ? exceeded : `${exceeded}: ${answer.output}` };
  } catch (error) {
    return { exitCode: NO_ANSWER, output: timeout.signal.aborted ? exceeded : messageOf(error) };
  } finally {
    cancel();
  }
}

/** Needs no program in the image, and starts no process. The body is ignored. */
async function httpAnswerOf(
  { run }: Container,
  { port, path }: { port: number; path: string },
  signal: AbortSignal,
  onStart: () => void,
  clock: Clock,
): Promise<Answer> {
  const socket = run.init && (await connectToOwnPort(run.init, port));
  if (socket === undefined) return { exitCode: NO_ANSWER, output: `nothing listens on port ${port}` };
  onStart();
  try {
    const request = get({ createConnection: () => socket, host: 'localhost', port, path, signal });
    request.on('error', () => undefined);
    const [response] = (await once(request, 'response')) as [IncomingMessage];
    const { statusCode = 0 } = response.on('error', () => undefined).resume();
    return { exitCode: statusCode >= 200 && statusCode < 300 ? 0 : 1, output: `status ${statusCode}` };
  } finally {
    // A server that is still writing would log a reset.
    socket.end();
    clock.timer(LINGER_MS, () => socket.destroy());
  }
}
