import { ShoalError } from '#proto/base/errors.ts';

interface Interrupt extends Disposable {
  readonly signal: AbortSignal;
}

const SIGNALS = ['SIGINT', 'SIGTERM'] as const;

/** Until disposal, Ctrl-C and SIGTERM abort the signal instead of ending the process. */
export function catchInterrupt(): Interrupt {
  const controller = new AbortController();
  const abort = (): void => controller.abort(new ShoalError('CANCELLED', 'Interrupted.'));
  for (const name of SIGNALS) process.on(name, abort);
  return {
    signal: controller.signal,
    [Symbol.dispose]() {
      for (const name of SIGNALS) process.off(name, abort);
    },
  };
}
