import { sameValue } from '#proto/types/same-value.ts';
import type { Change } from '../../store/changes.ts';
import type { Store } from '../../store/view.ts';
import { type NameRow, rowOf } from './plan/rows.ts';

/** Writes the row of one name. Throws OUT_OF_SEQUENCE if another writer, such as `shoal dns disable`, came between. */
export class RowWriter {
  readonly #store: Pick<Store, 'view' | 'update'>;
  #row: NameRow;
  #version: number;

  constructor(name: string, store: Pick<Store, 'view' | 'update'>) {
    this.#store = store;
    this.#row = rowOf(store.view(), name);
    this.#version = store.view().dnsNames.get(name)?.version ?? 0;
  }

  get row(): NameRow {
    return this.#row;
  }

  async put(dnsName: NameRow): Promise<void> {
    if (!sameValue(dnsName, this.#row)) await this.#write({ kind: 'putDnsName', dnsName });
    this.#row = dnsName;
  }

  async remove(): Promise<void> {
    if (this.#version > 0) await this.#write({ kind: 'delete', table: 'dnsName', id: this.#row.id });
  }

  async #write(change: Change): Promise<void> {
    const expects = [{ table: 'dnsName', id: this.#row.id, version: this.#version }] as const;
    this.#version = await this.#store.update({ expects, changes: [change] });
  }
}
