import { ProgressDisplay } from './display.ts';

/** Returns the result of `work`, and shows `activity` while that takes long. `work` must print nothing. */
export async function withProgress<T>(activity: string, work: Promise<T>): Promise<T> {
  using display = new ProgressDisplay();
  display.show([activity]);
  return await work;
}
