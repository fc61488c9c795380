import { launch } from '../../../core/linux/processes/confined/launch.ts';
import { prepareLocal } from './local.ts';
import type { LocalInput, SourceInput, TargetInput } from './protocol.ts';
import { prepareSource } from './source.ts';
import { prepareTarget } from './target.ts';

/* Entry point of the helper process of one side of a pass (protocol.ts). */

launch((request) => {
  const input = request as SourceInput | TargetInput | LocalInput;
  if (input.side === 'local') return prepareLocal(input);
  if (input.side === 'target') return prepareTarget(input);
  prepareSource(input);
  return [];
});
