import type { Random } from '#proto/base/random.ts';
import { afterTrial } from '../../leader/after-trial.ts';
import { runDuty } from '../../leader/duty.ts';
import { HookKeeper } from './hook-keeper.ts';
import { ListKeeper, type ListModules } from './list-keeper.ts';
import { RecordKeeper, type RecordModules } from './record-keeper.ts';

export interface DnsModules extends ListModules, RecordModules {
  readonly random: Random;
}

/** Makes DNS records and the address hook follow the healthy ingress nodes, until the signal aborts. */
export function keepDns(modules: DnsModules, signal: AbortSignal): Promise<void> {
  const duties = [
    new ListKeeper(modules),
    new RecordKeeper(modules, signal),
    new HookKeeper({ ...modules, signal }),
  ];
  return afterTrial(() => Promise.all(duties.map((duty) => runDuty(duty, modules, signal))), modules, signal);
}
