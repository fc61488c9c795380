import type { LoginView } from '#proto/api/access.ts';
import type { DeviceFlowView } from '#proto/api/single-sign-on.ts';
import type { Clock } from '#proto/base/clock.ts';
import { ProgressDisplay } from '../progress/display.ts';
import type { LoginCall } from './login-call.ts';

const WAIT_SECONDS_MAX = 900;
/** RFC 8628, section 3.5. */
const SLOW_DOWN_SECONDS = 5;

/** Logs in by the device flow: the user confirms a code on any machine, while this one asks for the result. */
export async function deviceLogin(
  call: LoginCall,
  clock: Pick<Clock, 'sleep' | 'monotonicMs'>,
): Promise<LoginView> {
  const flow = (await call('sso/start', { Device: true })) as DeviceFlowView;
  console.error(
    `Open this address on any device, and confirm the code ${flow.UserCode}:\n\n    ${flow.Url}\n`,
  );
  using display = new ProgressDisplay();
  display.show(['waiting for the confirmation']);
  const untilMs = clock.monotonicMs() + Math.min(flow.ExpiresInSeconds, WAIT_SECONDS_MAX) * 1_000;
  let intervalSeconds = Math.max(1, flow.IntervalSeconds);
  while (clock.monotonicMs() + intervalSeconds * 1_000 < untilMs) {
    await clock.sleep(intervalSeconds * 1_000);
    const answer = await call('sso/device', { DeviceCode: flow.DeviceCode });
    if (!('Waiting' in answer)) return answer;
    if (answer.Waiting === 'slow_down') intervalSeconds += SLOW_DOWN_SECONDS;
  }
  throw new Error(`the code ${flow.UserCode} was not confirmed in time: try again`);
}
