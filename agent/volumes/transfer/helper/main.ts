import { launch } from '../../../core/linux/processes/confined/launch.ts';
import type { SourceInput, TargetInput } from './protocol.ts';
import { prepareSource } from './source.ts';
import { prepareTarget } from './target.ts';

/* Entry point of the helper process of one side of a pass (protocol.ts). */

launch((request) => {
  const input = request as SourceInput | TargetInput;
  if (input.side === 'target') return prepareTarget(input);
  prepareSource(input);
  return [];
});
