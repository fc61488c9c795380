import { waitFor } from '../wait-for.ts';
import type { Project, Stack } from './stack.ts';

/** Uses an application as its clients do. */
export interface Driver {
  /** Does what the administrator does once, after the first deployment. */
  install?(): Promise<unknown>;
  /** Resolves when the application has confirmed the record. */
  write(number: number): Promise<unknown>;
  /** Returns the records in each place that should have all of them, such as a primary and its replica. */
  read(): Promise<Record<string, number[]>>;
}

export interface Application extends Project {
  /** The first start imports the records from 1 to this number. */
  readonly imported: number;
  driver(stack: Stack): Driver;
}

/** The numbered records that one installation of an application has confirmed. */
export class Records {
  readonly #driver: Driver;
  #count: number;

  private constructor(driver: Driver, count: number) {
    this.#driver = driver;
    this.#count = count;
  }

  static async install(application: Application, stack: Stack): Promise<Records> {
    const driver = application.driver(stack);
    await driver.install?.();
    return new Records(driver, application.imported);
  }

  async add(): Promise<void> {
    await this.#driver.write(this.#count + 1);
    this.#count += 1;
  }

  /** Returns the records of this moment, which later writes do not change. */
  copy(): Records {
    return new Records(this.#driver, this.#count);
  }

  /** The numbers in their order, separated by commas. */
  get expected(): string {
    return Array.from({ length: this.#count }, (_, index) => index + 1).join();
  }

  /** Returns what each place has now, in the form of `expected`. */
  async read(): Promise<{ place: string; found: string }[]> {
    const places = Object.entries(await this.#driver.read());
    return places.map(([place, numbers]) => ({ place, found: numbers.toSorted((a, b) => a - b).join() }));
  }

  /** Throws unless each place has each record exactly once. Replicas and workers get time to catch up. */
  async verify(): Promise<void> {
    await waitFor(`the application has its ${this.#count} records`, async () => {
      for (const { place, found } of await this.read())
        if (found !== this.expected) throw new Error(`found in ${place}: ${found}`);
      return true;
    });
  }
}

export function numbersIn(text: string): number[] {
  return (text.match(/\d+/g) ?? []).map(Number);
}
