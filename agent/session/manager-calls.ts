import { ShoalError } from '#proto/base/errors.ts';
import type { Client, RpcDialer } from '#proto/rpc/types.ts';

export interface ManagerCallsModules {
  readonly dialer: Pick<RpcDialer, 'client'>;
  /** Returns the address of a manager to ask, if possible not `avoid`; undefined if none is known. */
  readonly manager: (avoid: string | undefined) => string | undefined;
}

type Service = 'ApiRelay' | 'Attachments' | 'ImageUses' | 'TaskAccess' | 'VolumeLeases' | 'Volumes';

/** Makes one call to one manager. */
export type ManagerCall<Name extends Service> = <T>(
  signal: AbortSignal,
  run: (
    client: Client<Name>,
    opts: { readonly signal: AbortSignal; readonly timeoutMs: number },
  ) => Promise<T>,
) => Promise<T>;

/** A manager waits up to 5 s for a leader, and up to 5 s more for the change. */
const CALL_MS_MAX = 12_000;

/** Returns a function that calls a service of the managers. After a failure, its next call goes to another manager. */
export function managerCalls<Name extends Service>(
  service: Name,
  { dialer, manager }: ManagerCallsModules,
): ManagerCall<Name> {
  let failed: string | undefined;
  return async (signal, run) => {
    const addr = manager(failed);
    if (addr === undefined) throw new ShoalError('UNAVAILABLE', 'no manager is known');
    failed = addr;
    const result = await run(dialer.client(service, addr, 'manager'), { signal, timeoutMs: CALL_MS_MAX });
    failed = undefined;
    return result;
  };
}
