const waiting: (() => void)[] = [];

/**
 * Lets the event loop run between slices of long work. Only one caller resumes in each iteration of the loop: if the
 * slices of all long jobs ran in one iteration, I/O would wait for their sum. Callers resume in the order of their
 * calls.
 */
export function yieldToEventLoop(): Promise<void> {
  return new Promise((resolve) => {
    waiting.push(resolve);
    if (waiting.length === 1) setImmediate(resumeNext);
  });
}

function resumeNext(): void {
  const resolve = waiting.shift();
  if (waiting.length > 0) setImmediate(resumeNext);
  resolve?.();
}
