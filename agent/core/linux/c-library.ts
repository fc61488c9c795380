/**
 * Declares functions of the C library, and saves the error number of each call. V8 makes system calls of its own
 * whenever it collects garbage, compiles or waits for a lock, and those overwrite the thread's `errno`.
 */
import koffi, { type KoffiFunc } from 'koffi';
import { Limiter } from '#proto/base/limiter.ts';

/** The arguments and the result are those of the C prototype, which TypeScript cannot read. */
type Call<Result> = (...args: unknown[]) => Result;

export interface CFunction<Result = number> extends Call<Result> {
  /** Makes the call on another thread, after earlier calls if there are many. */
  readonly async: (...args: unknown[]) => Promise<{ readonly result: Result; readonly errno: number }>;
}

const libc = koffi.load('libc.so.6');
/** A constant, because even the lookup of a property can make V8 allocate. */
const { errno: errnoOfThread } = koffi;
let savedErrno = 0;
/** koffi refuses a call while 256 are unfinished (`max_async_calls`), and counts one until its callback has returned. */
const asyncCalls = new Limiter(128);

/** Returns the error number of this thread's last synchronous call. Meaningful only if that call failed. */
export function lastErrno(): number {
  return savedErrno;
}

/** Declares a function of the C library by its prototype. */
export function libcFunction<Result = number>(prototype: string): CFunction<Result> {
  const native: KoffiFunc<Call<Result>> = libc.func(prototype);
  const call: Call<Result> = (...args) => {
    const result = native(...args);
    // Also after a success: V8 leaves optimised code when it first takes a branch, and that takes locks.
    savedErrno = errnoOfThread();
    return result;
  };
  const start: CFunction<Result>['async'] = (...args) =>
    new Promise((resolve, reject) => {
      native.async(...args, (error: Error | null, result: Result) => {
        const errno = errnoOfThread();
        if (error) reject(error);
        else resolve({ result, errno });
      });
    });
  return Object.assign(call, { async: (...args: unknown[]) => asyncCalls.run(() => start(...args)) });
}
