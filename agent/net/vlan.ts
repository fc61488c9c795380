import { invalid, messageOf } from '#proto/base/errors.ts';
import type { NetCommands } from './net-machine.ts';
import { addLink, deleteLink, setLink } from './plan/items.ts';

const VLAN_ID_MAX = 4_094;

export interface VlanModules {
  readonly commands: Pick<NetCommands, 'query' | 'change'>;
}

/**
 * Manages the parent devices of macvlan networks. As Docker does, creates a missing VLAN device. An alias marks the
 * devices created here, which are deleted when no network needs them.
 */
export class ParentDevices {
  /** The alias of devices created here; other daemons of the machine have their own. */
  readonly #mark: string;
  readonly #commands: VlanModules['commands'];

  constructor(opts: { readonly mark: string }, modules: VlanModules) {
    this.#mark = opts.mark;
    this.#commands = modules.commands;
  }

  /**
   * Creates the device if it is a missing VLAN. Throws INVALID_ARGUMENT if the device does not exist and cannot be
   * created.
   */
  async need(device: string): Promise<void> {
    const missing = await this.#look(device).then(
      () => undefined,
      (error: unknown) => messageOf(error),
    );
    if (missing === undefined) return;
    const vlan = vlanOf(device);
    const problem = vlan === undefined ? missing : await this.#make(device, vlan);
    if (problem !== undefined) throw invalid(`invalid parent device ${device}: ${problem}`);
  }

  /** Deletes a device if it was created here. A missing device is no error. */
  async release(device: string): Promise<void> {
    const alias = await this.#look(device).catch(() => undefined);
    if (alias === this.#mark) await this.#commands.change(undefined, [deleteLink(device)]);
  }

  /** Deletes all devices that were created here. */
  async releaseAll(): Promise<void> {
    const text = await this.#commands.query(undefined, ['ip', '-j', 'link', 'show', 'type', 'vlan']);
    // Without VLAN devices, `ip` prints nothing or empty rows.
    const rows = JSON.parse(text.trim() || '[]') as { ifname?: string; ifalias?: string }[];
    const ownDevices = rows.filter((row) => row.ifalias === this.#mark);
    await this.#commands.change(
      undefined,
      ownDevices.flatMap(({ ifname }) => (ifname === undefined ? [] : [deleteLink(ifname)])),
    );
  }

  /** Returns the alias of a device. Rejects if the device does not exist. */
  async #look(device: string): Promise<string> {
    const text = await this.#commands.query(undefined, ['ip', '-j', 'link', 'show', 'dev', device]);
    const [row] = JSON.parse(text) as { ifalias?: string }[];
    return row?.ifalias ?? '';
  }

  /** Returns the error message, or undefined on success. */
  async #make(device: string, { parent, id }: { parent: string; id: number }): Promise<string | undefined> {
    const errors = await this.#commands.change(undefined, [
      addLink({ name: device, driver: { kind: 'vlan', parent, id } }),
      setLink({ name: device, alias: this.#mark, up: true }),
    ]);
    return errors.find((error) => error !== undefined)?.message;
  }
}

/** Parses a device name such as `eth0.10`. */
function vlanOf(device: string): { parent: string; id: number } | undefined {
  const [, parent, digits] = /^(.+)\.(\d{1,4})$/.exec(device) ?? [];
  const id = Number(digits);
  return parent === undefined || id < 1 || id > VLAN_ID_MAX ? undefined : { parent, id };
}
