import type { ServiceMode } from '../specs.ts';
import type { ValueType } from './value-types.ts';

/** A `shoal.*` label that users set. */
export interface Setting {
  readonly label: string;
  readonly type: ValueType<unknown>;
  /** The default, written as a user would. */
  readonly fallback?: string;
  /** One sentence for the manual and for `--help`. */
  readonly help: string;
  /** The option of the `shoal` command that sets the label. */
  readonly option?: string;
  /** The modes of services that may have the label. Default: all. */
  readonly modes?: readonly ServiceMode['kind'][];
  /** Another label without which this one is refused. */
  readonly needs?: string;
}
