import type { FindImageUses } from '../core/image/cluster/kept-images.ts';
import { type ManagerCallsModules, managerCalls } from './manager-calls.ts';

/** Short, because `docker rmi` and `prune` wait for the answer, and must also work while no manager is reachable. */
const ANSWER_MS_MAX = 2_500;

/** Returns the function that asks a manager which images are in use. After a failure it asks one other manager. */
export function imageUsesFromManagers(modules: ManagerCallsModules): FindImageUses {
  const call = managerCalls('ImageUses', modules);
  const ask: FindImageUses = async (digests) =>
    (await call(AbortSignal.timeout(ANSWER_MS_MAX), (client, opts) => client.find({ digests }, opts))).uses;
  return (digests) => ask(digests).catch(() => ask(digests));
}
