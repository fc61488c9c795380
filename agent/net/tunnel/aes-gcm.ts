import assert from 'node:assert/strict';
import { fixedMemory, native } from './native.ts';

export const KEY_BYTES = 32;
export const TAG_BYTES = 16;
const GET_TAG = 0x10;
const SET_TAG = 0x11;
/** OpenSSL writes the lengths of its results here. They are known, so nothing reads them. */
const { address: lengths } = fixedMemory(64);

/** AES-256-GCM with one key in one direction. Addresses must point to memory of `fixedMemory`. */
export class AesGcm implements Disposable {
  readonly #context: unknown = native.newContext();
  readonly #seals: boolean;

  constructor(key: Uint8Array, direction: 'seal' | 'open') {
    assert.equal(key.length, KEY_BYTES);
    this.#seals = direction === 'seal';
    const begin = this.#seals ? native.sealInit : native.openInit;
    assert.equal(begin(this.#context, native.aes256Gcm(), null, key, 0), 1);
  }

  /** Starts a message with the nonce of 12 bytes at this address. */
  begin(nonce: number): void {
    (this.#seals ? native.sealInit : native.openInit)(this.#context, null, null, null, nonce);
  }

  update(to: number, from: number, length: number): void {
    (this.#seals ? native.sealUpdate : native.openUpdate)(this.#context, to, lengths, from, length);
  }

  /** Finishes encrypting a message and writes its tag. */
  writeTag(to: number): void {
    native.sealFinal(this.#context, to, lengths);
    native.control(this.#context, GET_TAG, TAG_BYTES, to);
  }

  /** Finishes decrypting a message. Returns whether the tag at this address is valid. */
  hasTag(at: number): boolean {
    native.control(this.#context, SET_TAG, TAG_BYTES, at);
    return native.openFinal(this.#context, lengths, lengths) === 1;
  }

  [Symbol.dispose](): void {
    native.freeContext(this.#context);
  }
}
