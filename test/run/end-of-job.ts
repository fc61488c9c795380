/* Fails a job whose process stays after its last test. ava would wait for its own timeout, and name no cause. */
import { registerCompletionHandler } from 'ava';

/** Longer than the timers that a stopped server or client may leave. */
const ENDING_MS_MAX = 40_000;

registerCompletionHandler(() => {
  setTimeout(() => {
    console.error(
      `the tests have ended, but left these open: ${process.getActiveResourcesInfo().join(', ')}`,
    );
    process.exit(1);
  }, ENDING_MS_MAX).unref();
});
