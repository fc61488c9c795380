import type { MetadataChange, MetadataInstruction } from './metadata.ts';
import { portsOf } from './metadata.ts';

/** A metadata change. `comment` is absent if BuildKit writes no history entry for the instruction. */
type RecordedChange = Omit<MetadataChange, 'comment'> & { readonly comment?: string };

/** Returns the change with the fields and the history text that BuildKit writes for the instruction. */
export function withBuildkitHistory(
  instruction: MetadataInstruction,
  change: MetadataChange,
): RecordedChange {
  const { config, comment } = change;
  switch (instruction.kind) {
    case 'cmd':
      return { config: { ...config, run: { ...config.run, ArgsEscaped: true } }, comment };
    case 'expose': {
      const ports = new Set(instruction.ports.flatMap(portsOf));
      return {
        config,
        comment: `EXPOSE map[${[...ports]
          .sort()
          .map((port) => `${port}:{}`)
          .join(' ')}]`,
      };
    }
    case 'onbuild':
      return { config };
    case 'label':
      return instruction.literal ? { config } : { config, comment };
    default:
      return { config, comment };
  }
}
